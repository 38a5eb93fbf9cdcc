"""Reduces C++ text to the tokens that stay the same when a file moves to another module."""

import re
from collections.abc import Set

TOKEN = re.compile(
    r"""  //[^\n]* | /\*.*?\*/
        | ^[ \t]*\#[ \t]*include[ \t]*(?:"[^"\n]*"|<[^>\n]*>)
        | (?:u8|[uUL])?R"(?P<delimiter>[^(\s]*)\(.*?\)(?P=delimiter)"
        | "(?:[^"\\\n]|\\.)*" | '(?:[^'\\\n]|\\.)*'
        | \d(?:[\w.]|'\w)* | \w+ | :: | [^\s\\]
    """, re.VERBOSE | re.DOTALL | re.MULTILINE)
NOLINT = re.compile(r"NOLINT\w*(?:\([^)]*\))?")

# These patterns match the tokens of one statement, joined by spaces.
NAMESPACE_OPENING = re.compile(r"(inline )?namespace \w+( :: \w+)* \{")
FORWARD_DECLARATION = re.compile(r"(template < .* > )?(class|struct|union|enum|enum class) \w+( : [\w: ]+)? ;")
NAMESPACE_ALIAS = re.compile(r"namespace \w+ = [\w: ]+ ;")
USING_DECLARATION = re.compile(r"using (:: )?(?P<namespace>\w+)( :: \w+)+ ;")


def without_comments(text: str) -> list[str]:
    return [match[0] for match in TOKEN.finditer(text) if not match[0].startswith(("//", "/*"))]


def significant_tokens(text: str, namespaces: Set[str]) -> list[str]:
    """Returns the tokens of `text` without what a move rewrites.

    A move rewrites layout, comments, includes, named namespace blocks, forward declarations, and the using-declarations
    and qualifiers that name one of `namespaces`. NOLINT comments count, because they decide what clang-tidy reports.
    """
    code: list[str] = []
    suppressions: list[str] = []
    for match in TOKEN.finditer(text):
        token = match[0]
        if token.startswith(("//", "/*")):
            suppressions += NOLINT.findall(token)
        elif token.startswith('"') and code and code[-1].startswith('"'):
            code[-1] = code[-1][:-1] + token[1:]  # The formatter splits long string literals.
        elif token == "#" or not token.lstrip().startswith("#"):
            code.append(token)
    return _without_qualifiers(_without_scaffolding(code, namespaces), namespaces) + sorted(suppressions)


def _without_scaffolding(tokens: list[str], namespaces: Set[str]) -> list[str]:
    kept: list[str] = []
    statement: list[str] = []
    scopes: list[str] = []  # For each open brace: "named" or "unnamed" for a namespace, else "other".
    for token in tokens:
        statement.append(token)
        if statement == ["#", "pragma", "once"]:
            is_kept = True
        elif token == "{":
            is_named = NAMESPACE_OPENING.fullmatch(" ".join(statement)) is not None
            scopes.append("named" if is_named else "unnamed" if statement == ["namespace", "{"] else "other")
            is_kept = not is_named
        elif token == "}":
            if scopes and scopes.pop() == "named":
                statement.pop()
            is_kept = True
        elif token == ";":
            is_kept = not _is_scaffolding(" ".join(statement), namespaces, "other" not in scopes)
        else:
            continue
        if is_kept:
            kept += statement
        statement = []
    return kept + statement


def _is_scaffolding(statement: str, namespaces: Set[str], is_at_namespace_scope: bool) -> bool:
    using = USING_DECLARATION.fullmatch(statement)
    if using:
        return using["namespace"] in namespaces
    if NAMESPACE_ALIAS.fullmatch(statement):
        return True
    return is_at_namespace_scope and FORWARD_DECLARATION.fullmatch(statement) is not None


def _without_qualifiers(tokens: list[str], namespaces: Set[str]) -> list[str]:
    kept: list[str] = []
    for token in tokens:
        if token == "::" and kept and kept[-1] in namespaces:
            kept.pop()
        else:
            kept.append(token)
    return kept

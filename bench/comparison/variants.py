"""The builds and settings of kvferry that one run compares."""

import argparse
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Variant:
    name: str
    binary: str
    engine: str
    keys: dict[str, str]

    def section(self) -> str:
        """Returns the `kvferry:` section of its configuration file."""
        return "kvferry:\n" + "".join(f"  {key}: {value}\n" for key, value in {"workers": "1", **self.keys}.items())

    def argv(self, file: Path) -> list[str]:
        return [self.binary, "-c", str(file), "--io", self.engine]


class AddVariant(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, options: argparse.Namespace, words: Any, _: str | None = None) -> None:
        name, *settings = words
        if not re.fullmatch(r"\w[\w.-]*", name) or not all(re.fullmatch(r"\w+=.+", setting) for setting in settings):
            parser.error("--variant takes a name and then KEY=VALUE words, as in: --variant unbatched batching=off")
        if name in options.variants or name in ("auto", "epoll", "uring"):
            parser.error(f"--variant: the name {name} belongs to another variant or to an I/O engine; choose another")
        options.variants = {**options.variants, name: dict(setting.split("=", 1) for setting in settings)}


def add_variant_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--variant", dest="variants", action=AddVariant, nargs="+", default={}, metavar=("NAME", "KEY=VALUE"),
                        help="also measure kvferry-NAME, with binary=PATH, io=ENGINE or keys of the `kvferry:` section; "
                             "may be repeated")


def variants_of(options: argparse.Namespace) -> list[Variant]:
    """Returns `--binary` on each engine of `--io`, and then each `--variant`."""
    engines = options.io.split(",")
    variants = [Variant(f"kvferry-{engine}", options.binary, engine, {}) for engine in engines]
    for name, settings in options.variants.items():
        keys = dict(settings)
        variants.append(Variant(f"kvferry-{name}", keys.pop("binary", options.binary), keys.pop("io", engines[0]), keys))
    return variants

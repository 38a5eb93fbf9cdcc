// Creates and updates elements. A string always becomes a text node, never markup.

/** @typedef {Node | string | null | undefined | false} Child The last three values are left out. */

/** An IPv4 address with its port and punctuation, if any, or the port of any other host. */
const ADDRESS = /(\(?\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?\b[),;.]*|:\d{2,5}\b)/;

/**
 * Keeps a line from breaking inside a number of an address, where other words break at any character.
 * @param {string} text
 * @returns {Node[]}
 */
function protectAddresses(text) {
  return text.split(ADDRESS).map((part, index) => {
    if (index % 2 === 0) {
      return document.createTextNode(part);
    }
    const span = Object.assign(document.createElement("span"), { className: part.startsWith(":") ? "unbroken" : "address" });
    span.append(...part.split(/(?<=\.)|(?=:)/).flatMap((number) => [document.createElement("wbr"), number]).slice(1));
    return span;
  });
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string} classes
 * @param {Child[]} children
 */
export function element(tag, classes, ...children) {
  const made = document.createElement(tag);
  if (classes) {
    made.className = classes;
  }
  made.append(...children.flatMap((child) => typeof child === "string" ? protectAddresses(child) : child ? [child] : []));
  return made;
}

/**
 * Returns an element that index.html is known to have.
 * @template {HTMLElement} Found
 * @param {string} selector
 * @param {new () => Found} type
 */
export function find(selector, type) {
  const found = document.querySelector(selector);
  if (!(found instanceof type)) {
    throw new TypeError(`the page has no ${type.name} at ${selector}`);
  }
  return found;
}

/**
 * @param {Node} shown
 * @param {Node} wanted
 */
function copyChildren(shown, wanted) {
  const children = [...wanted.childNodes];
  children.forEach((child, index) => {
    const old = shown.childNodes[index];
    if (!old) {
      shown.appendChild(child);
    } else if (old.cloneNode(false).isEqualNode(child.cloneNode(false))) {
      copyChildren(old, child);
    } else {
      old.replaceWith(child);
    }
  });
  [...shown.childNodes].slice(children.length).forEach((old) => old.remove());
}

/**
 * Makes `children` the content of an element. Nodes that have not changed stay in place, so that the
 * focus, the selection and scroll positions survive a refresh.
 * @param {string} selector
 * @param {Child[]} children
 */
export function render(selector, ...children) {
  copyChildren(find(selector, HTMLElement), element("div", "", ...children));
}

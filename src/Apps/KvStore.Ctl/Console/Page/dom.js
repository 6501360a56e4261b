// Makes elements. Strings always become text nodes, so nothing is ever parsed as HTML.

/** @typedef {Record<string, string | number | boolean | ((event: any) => unknown)>} Attributes */

/** @template {keyof HTMLElementTagNameMap} Tag @param {Tag} tag @param {Attributes} attributes @param {Child[]} children */
export function h(tag, attributes = {}, ...children) {
    return build(document.createElement(tag), attributes, children);
}

/** @param {keyof SVGElementTagNameMap} tag @param {Attributes} attributes @param {Child[]} children */
export function svg(tag, attributes, ...children) {
    return build(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/** @template {Element} Kind @param {Kind} element @param {Attributes} attributes @param {Child[]} children */
function build(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes)) {
        if (typeof value === 'function') element.addEventListener(name.slice('on'.length), value);
        else if (value !== false) element.setAttribute(name, value === true ? '' : String(value));
    }
    fill(element, ...children);
    return element;
}

/** @param {Element} element @param {Child[]} children */
export function fill(element, ...children) {
    element.replaceChildren(...children.filter(child => typeof child === 'string' || child instanceof Node));
}

/**
 * Replaces live content, and keeps the keyboard focus and the scroll position of tables. Unchanged content keeps its selection too.
 * @param {Element} element @param {Child[]} children
 */
export function refresh(element, ...children) {
    const fresh = /** @type {Element} */ (element.cloneNode());
    fill(fresh, ...children);
    if (fresh.isEqualNode(element)) return;
    const focused = element.contains(document.activeElement) ? identity(document.activeElement) : null;
    const offsets = [...element.querySelectorAll('.scroll')].map(box => box.scrollLeft);
    element.replaceChildren(...fresh.childNodes);
    element.querySelectorAll('.scroll').forEach((box, index) => { box.scrollLeft = offsets[index] ?? 0; });
    const successor = focused && [...element.querySelectorAll('a, button, [tabindex]')].find(control => identity(control) === focused);
    if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
}

/** @param {Element | null} control */
const identity = control => control?.getAttribute('href') ?? control?.getAttribute('aria-label') ?? control?.textContent;

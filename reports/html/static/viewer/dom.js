// Builds elements. Recorded text enters the page only as text nodes and attribute values, never as markup.

/** @typedef {Node | string | false | undefined} Child */
/** @typedef {Record<string, string | number | boolean | undefined | (() => void)>} Attributes */

/**
 * An HTML element, such as `element("span.tag.bad", { title: "Lost" }, "dropped")`. A function is an event listener.
 * @param {string} selector
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
export function element(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const created = document.createElement(tag);
  created.classList.add(...classes.filter(Boolean));
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      created.addEventListener(name, (event) => {
        event.stopPropagation();
        value();
      });
    } else if (value !== undefined) {
      created.setAttribute(name, String(value));
    }
  }
  fill(created, ...children);
  return created;
}

/**
 * Replaces the content of an element.
 * @param {Element} parent
 * @param {(Child | Child[])[]} children
 */
export function fill(parent, ...children) {
  parent.replaceChildren(...children.flat().filter((child) => child !== false && child !== undefined));
}

/** @param {string} tag @param {Record<string, string | number>} attributes */
export function shape(tag, attributes) {
  const created = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) created.setAttribute(name, String(value));
  return created;
}

/** @param {string} text @param {() => void} click @param {string} [title] */
export function link(text, click, title) {
  return element("button.link", { click, title }, text);
}

/** @param {string} text */
export function soft(text) {
  return element("span.soft", {}, text);
}

/** @param {(Child | Child[])[]} children */
export function placeholder(...children) {
  return element("p.placeholder", {}, ...children);
}

/**
 * @param {string} label
 * @param {string[][]} options Pairs of a value and its text.
 * @param {(value: string) => void} change
 */
export function dropdown(label, options, change) {
  const select = document.createElement("select");
  select.ariaLabel = label;
  select.append(...options.map(([value, text]) => new Option(text, value)));
  select.addEventListener("change", () => change(select.value));
  return select;
}

/** @param {string} label @param {(value: string) => void} change */
export function searchBox(label, change) {
  const input = document.createElement("input");
  Object.assign(input, { type: "search", placeholder: label, ariaLabel: label });
  input.addEventListener("input", () => change(input.value));
  return input;
}

/** @param {ParentNode} parent @param {string} selector */
export function find(parent, selector) {
  const found = parent.querySelector(selector);
  if (!(found instanceof HTMLElement)) throw new Error(`The page has no ${selector}`);
  return found;
}

/** @param {ParentNode} parent @param {string} selector */
export function findAll(parent, selector) {
  return [...parent.querySelectorAll(selector)].filter((found) => found instanceof HTMLElement);
}

/**
 * Scrolls a pane, but not the page around it, until an element is visible.
 * @param {HTMLElement} pane
 * @param {Element | null | undefined} target
 */
export function reveal(pane, target) {
  if (!target) return;
  const top = target.getBoundingClientRect().top - pane.getBoundingClientRect().top;
  const margin = 32;
  if (top < margin || top > pane.clientHeight - margin) pane.scrollTop += top - pane.clientHeight / 2;
}

// Helpers for the document. They insert text only as text, never as markup.

/** @typedef {Node | string | number | null | undefined | false} Child */

/**
 * Creates an element. A function as attribute listens to the event of that name. true sets an empty
 * attribute; false, null and undefined set none.
 * @param {string} name
 * @param {Record<string, any>} [attributes]
 * @param {...(Child | Child[])} children
 * @returns {HTMLElement}
 */
export function h(name, attributes = {}, ...children) {
  const e = document.createElement(name);
  set(e, attributes);
  e.append(...nodes(children));
  return e;
}

/**
 * Creates an SVG element.
 * @param {string} name
 * @param {Record<string, any>} [attributes]
 * @param {...(Child | Child[])} children
 * @returns {SVGElement}
 */
export function s(name, attributes = {}, ...children) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", name);
  set(e, attributes);
  e.append(...nodes(children));
  return e;
}

/** @type {WeakSet<Element>} elements with listeners, which update does not change */
const listening = new WeakSet();

/** @param {Element} e @param {Record<string, any>} attributes */
function set(e, attributes) {
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      e.addEventListener(key, value);
      listening.add(e);
    } else if (value === true) e.setAttribute(key, "");
    else if (value !== false && value !== null && value !== undefined) e.setAttribute(key, String(value));
  }
}

/**
 * Replaces characters that reorder the text around them: some texts come from other nodes.
 * @param {string} text
 */
export function withoutBidi(text) {
  return text.replace(/\p{Bidi_Control}/gu, "\ufffd");
}

/** @param {(Child | Child[])[]} children */
function nodes(children) {
  return children
    .flat()
    .filter((c) => c !== null && c !== undefined && c !== false)
    .map((c) => (c instanceof Node ? c : withoutBidi(String(c))));
}

/**
 * Replaces the children of an element.
 * @param {Element} e
 * @param {...(Child | Child[])} children
 */
export function fill(e, ...children) {
  e.replaceChildren(...nodes(children));
}

/**
 * Replaces the children of an element, but keeps those that stay the same. So the focus, selected text and
 * open details survive. data-key tells apart the elements of a list. What a listener does may depend only on
 * what its element shows.
 * @param {Element} e
 * @param {...(Child | Child[])} children
 */
export function update(e, ...children) {
  const wanted = nodes(children).map((c) => (c instanceof Node ? c : document.createTextNode(c)));
  const unused = new Set(e.childNodes);
  const take = (/** @type {(old: ChildNode) => boolean} */ fits) => {
    for (const old of unused) {
      if (!fits(old)) continue;
      unused.delete(old);
      return old;
    }
    return null;
  };
  const kept = wanted.map((w) => take((old) => old.isEqualNode(w)));
  const now = wanted.map((w, i) => {
    if (kept[i] || !(w instanceof Element)) return kept[i] || w;
    const old = /** @type {Element | null} */ (take((x) => x instanceof Element && isVersionOf(x, w)));
    if (!old) return w;
    for (const name of w.getAttributeNames()) {
      if (old.getAttribute(name) !== w.getAttribute(name)) {
        old.setAttribute(name, /** @type {string} */ (w.getAttribute(name)));
      }
    }
    for (const name of old.getAttributeNames()) if (name !== "open" && !w.hasAttribute(name)) old.removeAttribute(name);
    update(old, ...w.childNodes);
    return old;
  });
  for (const old of unused) old.remove();
  let at = e.firstChild;
  for (const node of now) {
    if (node === at) at = at.nextSibling;
    else e.insertBefore(node, at);
  }
}

/**
 * Reports whether an element can become another one. The policy of the page forbids setting the attribute
 * style.
 * @param {Element} old @param {Element} wanted
 */
function isVersionOf(old, wanted) {
  return old.nodeName === wanted.nodeName && old.getAttribute("data-key") === wanted.getAttribute("data-key")
    && !listening.has(old) && !listening.has(wanted) && !old.hasAttribute("style") && !wanted.hasAttribute("style");
}

/**
 * Sets the text of an element, unless it has it already.
 * @param {Element} e
 * @param {string} text
 */
export function setText(e, text) {
  const shown = withoutBidi(text);
  if (e.textContent !== shown) e.textContent = shown;
}

/**
 * Returns a function that calls f soon, but at most once in ms milliseconds.
 * @param {number} ms @param {() => void} f
 */
export function throttled(ms, f) {
  let timer = 0;
  let last = 0;
  return () => {
    if (timer !== 0) return;
    timer = window.setTimeout(() => {
      timer = 0;
      last = Date.now();
      f();
    }, Math.max(0, last + ms - Date.now()));
  };
}

/**
 * Returns a function that calls load soon, but at most once in ms milliseconds, and not in a hidden tab. One call runs
 * at a time, so that an old answer cannot replace a newer one. A call that fails is repeated until the signal ends.
 * @param {number} ms @param {AbortSignal} signal @param {() => Promise<unknown>} load
 */
export function refresher(ms, signal, load) {
  let stale = false;
  let busy = false;
  const soon = throttled(ms, async () => {
    if (!stale || busy || signal.aborted || document.hidden) return;
    stale = false;
    busy = true;
    await load().catch(() => { stale = true; });
    busy = false;
    if (stale) soon();
  });
  document.addEventListener("visibilitychange", soon, { signal });
  return () => {
    stale = true;
    soon();
  };
}

/**
 * Returns a function that makes a change to a list at once, or else when the user no longer aims at one of its links
 * with the mouse or the keyboard. Otherwise a busy list would replace a link before it can be pressed.
 * @param {HTMLElement} list
 */
export function whileUnused(list) {
  /** @type {(() => void) | null} */
  let waiting = null;
  const flush = () => {
    const aimedAt = matchMedia("(hover: none)").matches ? "a:focus-visible" : "a:focus-visible, a:hover";
    if (list.classList.toggle("paused", waiting !== null && list.querySelector(aimedAt) !== null)) return;
    waiting?.();
    waiting = null;
  };
  for (const kind of ["pointerout", "focusout"]) list.addEventListener(kind, () => window.setTimeout(flush));
  return (/** @type {() => void} */ change) => {
    waiting = change;
    flush();
  };
}

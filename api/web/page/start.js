// This script is part of index.html. If a file of the page does not arrive, it loads the page again as soon as the node
// answers: browsers abort their requests when the machine changes networks.

addEventListener("error", (e) => {
  // An exception, a QR code that the page can do without, or the page works already.
  if (e.target === window || e.target instanceof HTMLImageElement || document.body?.dataset.ready) return;
  const later = () => { setTimeout(again, 1000); };
  const isAway = (/** @type {Response} */ r) => [429, 502, 503, 504].includes(r.status); // says a proxy
  const again = () => { fetch("v1/genesis").then((r) => isAway(r) ? later() : location.reload(), later); };
  again();
}, true);

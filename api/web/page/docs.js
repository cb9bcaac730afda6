// The page /docs, which shows /openapi.json with its routes grouped by task.

import { fill, h } from "./dom.js";
import { tokenHeaders } from "./signin.js";
import { copyable, errorMessage, section, table } from "./ui.js";

/**
 * @typedef {{$ref?: string, type?: string, items?: Schema, additionalProperties?: Schema | boolean, enum?: unknown[],
 *   pattern?: string, minimum?: number, maximum?: number, default?: unknown, description?: string, required?: string[],
 *   properties?: Record<string, Schema>}} Schema
 * @typedef {Record<string, {schema?: Schema}>} Content by media type
 * @typedef {{operationId: string, summary: string, description?: string, security?: unknown[],
 *   parameters?: {name: string, in: string, description?: string, schema?: Schema}[], requestBody?: {content: Content},
 *   responses: Record<string, {description?: string, content?: Content}>}} Operation only the operator's routes have security
 * @typedef {Operation & {method: string, path: string}} Route
 * @typedef {{info: {description: string}, paths: Record<string, Record<string, Operation>>,
 *   components: {schemas: Record<string, Schema>}, "x-groups": {title: string, operations: string[]}[]}} Description
 */

/** @param {Schema} [schema] @returns {HTMLElement | string} */
function typeOf(schema) {
  if (!schema) return "";
  if (schema.$ref) {
    const name = schema.$ref.split("/").pop();
    return h("a", { href: "#schema-" + name }, name);
  }
  if (schema.type === "array") return h("span", {}, "list of ", typeOf(schema.items));
  if (typeof schema.additionalProperties === "object") return h("span", {}, "map to ", typeOf(schema.additionalProperties));
  const limits = [];
  if (schema.enum) limits.push(schema.enum.join(" | "));
  if (schema.pattern) limits.push(schema.pattern);
  if (schema.minimum !== undefined) limits.push("≥ " + schema.minimum);
  if (schema.maximum !== undefined) limits.push("≤ " + schema.maximum);
  if (schema.default !== undefined) limits.push("default " + schema.default);
  return [schema.type || "any", ...limits].join(", ");
}

/** @param {Content} [content] */
function bodies(content = {}) {
  return Object.entries(content).map(([type, { schema }]) => h("span", { class: "media" }, type + ": ", typeOf(schema)));
}

/**
 * Returns a route as one line that opens.
 * @param {Route} route
 */
function routeDetails({ method, path, operationId, summary, description, security, parameters, requestBody, responses }) {
  return h("details", { id: operationId, class: "entry" },
    h("summary", {},
      h("code", {}, h("span", { class: "method " + method }, method.toUpperCase()), " ", path),
      h("span", {}, summary, security && [" ", h("span", { class: "tag side" }, "operator’s token")])),
    description && h("p", {}, description),
    parameters && table(`Parameters of ${operationId}`, ["Parameter", "Type", "Description"],
      parameters.map((p) => [h("span", {}, h("code", {}, p.name), ` (${p.in})`), typeOf(p.schema), p.description])),
    requestBody && h("p", {}, "Request body: ", bodies(requestBody.content)),
    table(`Responses of ${operationId}`, ["Status", "Content", "Description"],
      Object.entries(responses).map(([status, r]) =>
        [h("code", {}, status), r.content && h("span", {}, bodies(r.content)), h("span", { class: "lines" }, r.description)])));
}

/** @param {string} name @param {Schema} schema */
function schemaDetails(name, { properties = {}, required = [] }) {
  return h("details", { id: "schema-" + name, class: "entry" },
    h("summary", {}, h("code", {}, name)),
    table(`Fields of ${name}`, ["Field", "Type", "Description"], Object.entries(properties).map(([field, p]) =>
      [h("code", {}, field), typeOf(p), (required.includes(field) ? "" : "(optional) ") + (p.description ?? "")])));
}

/** Returns a command that works at this node, with a part of the answer that it gets now. */
async function firstRequest() {
  const url = new URL("v1/status", location.href).href;
  const anonymous = await fetch(url);
  const needsToken = anonymous.status === 401;
  const answer = needsToken ? await fetch(url, { headers: tokenHeaders() }) : anonymous;
  const status = answer.ok ? await answer.json() : null;
  const shown = ["chain_id", "height", "tip", "peers", "synced"];
  return h("section", { class: "card", id: "first" },
    h("h2", {}, "Your first request"),
    h("p", {}, "Ask this node for its status.", needsToken && " It requires a token, so first set LP2P_TOKEN to a reading token."),
    h("p", { class: "command" }, copyable(`curl ${needsToken ? '-H "Authorization: Bearer $LP2P_TOKEN" ' : ""}'${url}'`)),
    status && [h("p", {}, "The answer has these fields, among others:"), h("pre", {}, JSON.stringify(status, shown, 2))]);
}

/** Opens the route or object that the page's address names. */
function openTarget() {
  const target = document.getElementById(location.hash.slice(1));
  if (target instanceof HTMLDetailsElement) target.open = true;
  target?.scrollIntoView();
}

/** @param {HTMLElement} body */
async function show(body) {
  const answer = await fetch("openapi.json", { headers: tokenHeaders() });
  if (answer.status === 401) throw new Error("This node shows its API only to readers with a token. Sign in to its web UI first.");
  if (!answer.ok) throw new Error(`The node answered the request for /openapi.json with status ${answer.status}.`);
  /** @type {Description} */
  const api = await answer.json();
  /** @type {Record<string, Route>} */
  const routes = {};
  for (const [path, methods] of Object.entries(api.paths)) {
    for (const [method, operation] of Object.entries(methods)) routes[operation.operationId] = { ...operation, method, path };
  }
  const [introduction, ...conventions] = api.info.description.split("\n\n");
  const groups = api["x-groups"].map((group) => ({ ...group, id: group.title.toLowerCase().replaceAll(" ", "-") }));
  fill(body,
    h("p", { class: "quiet" }, introduction),
    await firstRequest(),
    h("details", { class: "card", id: "conventions" },
      h("summary", {}, "Tokens, headers and limits"), conventions.map((text) => h("p", {}, text))),
    h("nav", { class: "pager", "aria-label": "Tasks" },
      [...groups, { title: "Objects", id: "objects" }].map(({ title, id }) => h("a", { class: "button", href: "#" + id }, title))),
    h("div", { id: "routes" }, groups.map(({ title, id, operations }) =>
      h("section", { class: "card", id }, h("h2", {}, title), operations.map((name) => routeDetails(routes[name]))))),
    h("div", { id: "objects" }, section("Objects", "The JSON of requests and responses.",
      h("div", { class: "schemas" }, Object.entries(api.components.schemas).map(([name, schema]) => schemaDetails(name, schema))))));
  openTarget();
}

const body = /** @type {HTMLElement} */ (document.getElementById("api"));
addEventListener("hashchange", openTarget);
show(body).catch((error) => fill(body, errorMessage(error)));

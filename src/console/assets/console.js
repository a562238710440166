// Live updates, sliders and keys. Every page works without this file.
"use strict";

const byId = (id) => document.getElementById(id);
const root = document.documentElement;
root.classList.add("js");

// Makes a node equal to a fresh one in place, so that focus, selection, typed text and open details stay.
function morph(node, fresh) {
  if (node.isEqualNode(fresh)) return;
  if (node.nodeType !== Node.ELEMENT_NODE) {
    node.nodeValue = fresh.nodeValue;
    return;
  }
  if (node.type === "range" && node === document.activeElement) return;
  for (const name of new Set([...node.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === node.getAttribute(name)) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  if (node.type === "range" || node.type === "textarea") node.value = fresh.value;
  const children = [...fresh.childNodes];
  children.forEach((child, index) => {
    const old = node.childNodes[index];
    if (!old) node.append(child);
    else if (old.nodeName === child.nodeName && old.id === child.id) morph(old, child);
    else old.replaceWith(child);
  });
  while (node.childNodes.length > children.length) node.lastChild.remove();
}

// The page itself counts the age of its data, because the console may be frozen too.
// It is not live while an answer is overdue, nor with data that is older than a few polls.
const MAX_WAIT_MS = 4000;
const MAX_LIVE_AGE_MS = 30000;
let observedAt, waitingSince;

function duration(ms) {
  const seconds = Math.max(Math.floor(ms / 1000), 0);
  const parts = [[seconds / 86400, "d"], [(seconds / 3600) % 24, "h"], [(seconds / 60) % 60, "m"], [seconds % 60, "s"]];
  const first = parts.findIndex(([count]) => count >= 1);
  const shown = parts.slice(first).slice(0, 2).filter(([count], index) => !index || count >= 1);
  return shown.map(([count, unit]) => Math.floor(count) + unit).join(" ");
}

function showAge() {
  const now = Date.now();
  const isOverdue = now - waitingSince > MAX_WAIT_MS || now - observedAt > MAX_LIVE_AGE_MS;
  root.classList.toggle("overdue", isOverdue && "live" in document.body.dataset);
  for (const age of document.querySelectorAll(".age")) age.textContent = duration(now - observedAt);
}

function noteAge() {
  observedAt = Date.now() - byId("as-of").dataset.ageMs;
  showAge();
}
noteAge();
setInterval(showAge, 1000);

// Shows a page or a fragment. A later request ends an earlier one, whose answer is dropped.
let loading;
async function load(url, options = {}) {
  loading?.abort();
  const request = (loading = new AbortController());
  waitingSince ??= Date.now();
  try {
    const answer = await fetch(url, { ...options, signal: request.signal });
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    const parts = page.querySelectorAll("#as-of, #content, body > section");
    if (!parts.length) throw new Error(answer.statusText);
    for (const part of parts) if (byId(part.id)) morph(byId(part.id), part);
    waitingSince = undefined;
    if (page.getElementById("as-of")) noteAge();
  } catch {
    if (!request.signal.aborted) disconnected();
  } finally {
    if (loading === request) loading = null;
  }
}

function disconnected() {
  const since = document.querySelector("#as-of time")?.textContent;
  const textContent = `The console does not answer.${since ? ` This data is from ${since}.` : ""}`;
  byId("alerts").replaceChildren(Object.assign(document.createElement("p"), { className: "banner partly", textContent }));
  byId("content").classList.add("stale");
}

// A hidden tab holds no connection and asks for nothing.
let events;
const refresh = () => loading || document.hidden || load(location.href);
function follow() {
  events?.close();
  root.classList.remove("connected");
  if (document.hidden || !document.body.dataset.live) return;
  events = new EventSource(document.body.dataset.live);
  events.onopen = () => root.classList.add("connected");
  events.onmessage = refresh;
  events.onerror = () => {
    root.classList.remove("connected");
    refresh();
    // A browser reconnects by itself, but not after an HTTP error.
    if (events.readyState === EventSource.CLOSED) setTimeout(follow, 30000);
  };
}
follow();
document.addEventListener("visibilitychange", () => {
  follow();
  if (document.body.dataset.live) refresh();
});

let soon;
function ask(form) {
  clearTimeout(soon);
  // The verdict on the former value goes at once. The answer has no such attribute.
  byId("verdict").ariaBusy = "true";
  const url = new URL(form.action);
  url.search = new URLSearchParams([...new FormData(form)].filter(([, value]) => value));
  history.replaceState(null, "", url);
  load(url, { headers: { "Tidemark-Fragment": "what-if" } });
}

document.addEventListener("input", ({ target: slider }) => {
  if (slider.type !== "range") return;
  const value = slider.dataset.stops.split(" ")[slider.value];
  byId(slider.getAttribute("aria-controls")).value = value;
  slider.setAttribute("aria-valuetext", value);
  clearTimeout(soon);
  soon = setTimeout(ask, 80, slider.form);
});

// Clicks in the sandbox are sent in their order, and none is dropped.
let clicks = Promise.resolve();
document.addEventListener("submit", (event) => {
  const form = event.target;
  if (form.id === "question") {
    ask(form);
  } else if (form.closest("#sandbox")) {
    const body = new URLSearchParams(new FormData(form, event.submitter));
    const send = () => fetch(form.action, { method: "POST", body, redirect: "manual" });
    clicks = clicks.then(send).then(() => load(location.href), disconnected);
  } else return;
  event.preventDefault();
});

document.addEventListener("click", async ({ target: button }) => {
  if (!button.matches("[data-copy]")) return;
  // Over plain HTTP there is no clipboard; the text is selected either way.
  getSelection().selectAllChildren(button.previousSibling);
  await navigator.clipboard?.writeText(button.previousSibling.textContent);
  if (navigator.clipboard) button.textContent = "Copied";
});

function moveRow(by) {
  const links = [...document.querySelectorAll("main tbody tr")].flatMap((row) => row.querySelector("a") ?? []);
  const here = document.activeElement.closest("tr")?.querySelector("a");
  links[Math.max(links.indexOf(here) + by, 0)]?.focus();
}

const keys = {
  "/": () => byId("search").focus(),
  "?": () => byId("help").togglePopover(),
  j: () => moveRow(1),
  k: () => moveRow(-1),
};
for (const link of document.querySelectorAll("[data-key]")) keys[`g ${link.dataset.key}`] = () => link.click();

let previous;
document.addEventListener("keydown", (event) => {
  const isTyping = event.target.matches("input:not([type=range]), textarea");
  if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
  const action = keys[`${previous} ${event.key}`] ?? keys[event.key];
  previous = event.key;
  if (!action) return;
  event.preventDefault();
  action();
});

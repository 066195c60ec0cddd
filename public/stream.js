// Keeps one event stream to Quorate for all tabs of a browser, and sends each tab what changes on its page.
// Browsers open six HTTP/1.1 connections to a server, which a stream for each tab would soon occupy.
//
// Runs as a shared worker; in browsers without these, as the worker of a single tab. The stream is closed while
// all tabs are hidden.

/** What every page shows. */
const NAVIGATION = "page=rail";
/** The server sends the time every second. */
const SILENCE_LIMIT = 8_000;
/** Tabs report every 30 seconds, in the background every minute. */
const TAB_LIMIT = 300_000;
/** How long the cause of an outage holds. A proxy may alternate between an instance that reports it and a dead one. */
const CAUSE_HOLDS = 3_000;

/** What each tab shows, by its port. */
const tabs = new Map();
/** The newest content of each page with its version, or the reason why there is none. */
const documents = new Map();
/** The pages of the stream, as in its URL. */
let pages = [];
let stream = new AbortController();
let connection = "opening";
let heard = 0;
let pending;
let reported = { cause: "", at: 0 };

function listen(port) {
  port.onmessage = ({ data }) => {
    if (data === "reconnect") return void follow();
    const [page, rows, hidden] = data.split("\n");
    const before = tabs.get(port);
    if (page) tabs.set(port, { page, rows, hidden, at: Date.now(), connection: before?.connection });
    else tabs.delete(port);
    if (page && page !== before?.page) {
      // Other tabs may already show the same.
      for (const topic of new Set([NAVIGATION, page])) {
        const { content, problem } = documents.get(topic) ?? {};
        if (content) send([port], { state: content });
        if (problem) send([port], { problem });
      }
    }
    if (connection === "live" && Date.now() - heard > SILENCE_LIMIT / 2) connection = "reconnecting";
    reportConnection();
    // The next tab becomes visible just after the last one is hidden.
    clearTimeout(pending);
    pending = setTimeout(update, 20);
  };
}

/** Opens another stream if the tabs no longer show the same pages. */
function update() {
  const shown = new Map([[NAVIGATION, { rows: new Set(), hidden: true }]]);
  const all = [...tabs.values()].sort((one, other) => one.hidden.length - other.hidden.length);
  for (const { page, rows, hidden } of all) {
    if (!shown.has(page)) shown.set(page, { rows: new Set(), hidden });
    if (!hidden) rows.split(",").filter(Boolean).forEach((row) => shown.get(page).rows.add(row));
  }
  const wanted = all.some((tab) => !tab.hidden)
    ? [...shown].map(([page, { rows, hidden }]) => `${page}&rows=${[...rows].sort()}${hidden ? "&hidden=1" : ""}`)
    : [];
  if (wanted.join() === pages.join()) return;
  pages = wanted;
  for (const page of documents.keys()) if (!wanted.length || !shown.has(page)) documents.delete(page);
  if (!wanted.length) setConnection("opening");
  follow();
}

/** Reads the stream, and reconnects when it ends. */
async function follow() {
  stream.abort();
  const { signal } = (stream = new AbortController());
  while (pages.length && !signal.aborted) {
    heard = Date.now();
    const end = await read(signal).catch(() => "reconnecting");
    if (signal.aborted) return;
    const isExplained = ["reconnecting", "not-ready"].includes(end) && Date.now() - reported.at < CAUSE_HOLDS;
    if (end) setConnection(isExplained ? reported.cause : end);
    if (end === "signed-out") {
      // These tabs stay signed out. A tab that is opened after the next sign-in starts again.
      tabs.clear();
      return update();
    }
    heard = Infinity;
    await new Promise((resolve) => setTimeout(resolve, end === "full" ? 30_000 : 500));
  }
}

/** Returns why the stream cannot be read; nothing if the server ended it, for example to have the session checked. */
async function read(signal) {
  const topics = pages.map((page) => page.replace(/&rows=.*/, ""));
  const query = pages.map((page, index) => `${page}&known=${documents.get(topics[index])?.version ?? ""}`);
  const url = `../events?${query.join("&")}`;
  // A request is not cancelled before its response, which may set a new session cookie.
  const request = new AbortController();
  const timeout = setTimeout(() => request.abort(), SILENCE_LIMIT);
  const options = { signal: request.signal };
  // Quorate redirects only to itself. Browsers refuse to follow a sign-on proxy to another host.
  const response = await fetch(url, options).catch(() => fetch(url, { ...options, redirect: "manual" }));
  clearTimeout(timeout);
  signal.addEventListener("abort", () => request.abort());
  if (signal.aborted) return void request.abort();
  const isStream = response.headers.get("content-type")?.startsWith("text/event-stream");
  if (response.type === "opaqueredirect" || [401, 403].includes(response.status) || (response.ok && !isStream)) {
    return "signed-out";
  }
  if (!response.ok) return refusal(response);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let text = ""; ; ) {
    const { done, value } = await reader.read();
    if (done || signal.aborted) return;
    heard = Date.now();
    const events = (text + value).split("\n\n");
    text = events.pop();
    for (const event of events) {
      const { page, id, event: name, data } = Object.fromEntries(event.split("\n").map((line) => line.split(/: (.*)/s)));
      if (name === "signed-out") return name;
      if (page) receive(topics[page], Number(id), name, JSON.parse(data));
      else if (data) send(tabs.keys(), JSON.parse(data));
    }
    if (events.length) setConnection("live");
  }
}

/** Why Quorate, or a proxy in its place, has refused the stream. */
async function refusal(response) {
  const codeOf = (response) => response.json().then(({ code }) => code, () => undefined);
  let code = await codeOf(response);
  if (code === "too-many-streams") return "full";
  // A load balancer without a ready instance responds itself, but may forward the readiness check.
  const isOfProxy = response.status === 503 && typeof code !== "string";
  if (isOfProxy) code = await fetch("../readyz", { signal: AbortSignal.timeout(SILENCE_LIMIT / 2) }).then(codeOf, () => undefined);
  if (code !== "database-down" && code !== "standby") return isOfProxy ? "not-ready" : "reconnecting";
  reported = { cause: code, at: Date.now() };
  return code;
}

function receive(topic, version, name, data) {
  const ports = [...tabs.keys()].filter((port) => topic === NAVIGATION || tabs.get(port).page === topic);
  if (name === "problem") {
    // Above a limit, the page works without live updates.
    const isFull = data.code === "too-many-streams";
    documents.set(topic, isFull ? { isFull } : { problem: data });
    if (!isFull) send(ports, { problem: data });
    return;
  }
  let state = data;
  if (name === "delta") {
    const { content } = documents.get(topic);
    merge(content, data);
    state = Object.fromEntries(Object.entries(data).map(([field, part]) => [field, changed(content[field], part)]));
    documents.set(topic, { version, content });
  } else {
    documents.set(topic, { version, content: data });
  }
  send(ports, { state });
}

function send(ports, message) {
  const text = JSON.stringify(message);
  for (const port of ports) port.postMessage(text);
}

function setConnection(now) {
  connection = now;
  reportConnection();
}

/** Reports to each tab whether its page is live, if that has changed. */
function reportConnection() {
  for (const [port, tab] of tabs) {
    const now = connection === "live" && documents.get(tab.page)?.isFull ? "full" : connection;
    if (now !== tab.connection) send([port], { connection: now });
    tab.connection = now;
  }
}

const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** Applies a merge patch (RFC 7396), in which the patch of a list is an object with the changed elements. */
function merge(target, patch) {
  for (const [name, part] of Object.entries(patch)) {
    if (part === null && !Array.isArray(target)) delete target[name];
    else if (isObject(part) && typeof target[name] === "object" && target[name] !== null) merge(target[name], part);
    else target[name] = part;
  }
}

/** A field after a patch; of a list only the changed elements. */
function changed(value = null, part) {
  const isPartial = Array.isArray(value) && isObject(part);
  return isPartial ? Object.fromEntries(Object.keys(part).map((position) => [position, value[position]])) : value;
}

setInterval(() => {
  for (const [port, { at }] of tabs) if (Date.now() - at > TAB_LIMIT) tabs.delete(port);
  update();
  if (!pages.length) return;
  const isSilent = Date.now() - heard > SILENCE_LIMIT;
  if (isSilent) setConnection("reconnecting");
  // A page that could not be rendered may work again.
  const hasFailed = [...documents.values()].some(({ problem }) => problem?.status >= 500);
  if (isSilent || hasFailed) follow();
}, 2_000);

if ("onconnect" in self) self.onconnect = ({ ports }) => listen(ports[0]);
else listen(self);

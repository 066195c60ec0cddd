// Starts the browser's program, and keeps a click that comes before it runs. `shell.rs` puts this into
// each page, without the comment lines, and defines `page` before it.

const setStatus = (text) => {
  const status = document.getElementById("start-status");
  if (status) status.textContent = text;
};

// Fills the cache. Otherwise the program would ask for these files only once it runs, and then wait for them.
const prefetched = new Set();
function prefetch(files) {
  for (const file of files.filter((file) => !prefetched.has(file))) {
    prefetched.add(file);
    // The program asks again, and reports a failure.
    fetch(file, { redirect: "manual" }).then((response) => response.arrayBuffer()).catch(() => {});
  }
}
// Most buttons open the dialog, and most visits press none.
const DIALOG_BUTTON = "main button[type=button]";
for (const type of ["pointerover", "focusin", "click"]) {
  addEventListener(type, ({ target }) => target.closest?.(DIALOG_BUTTON) && prefetch(page.dialogFiles), true);
}

let state = "loading";
// Only the last click counts.
let pending;

const nameOf = (button) => [button.id, button.getAttribute("aria-label"), button.textContent.trim()].join();

function forget() {
  pending?.button.removeAttribute("aria-busy");
  pending = undefined;
  setStatus("");
}

function refuse() {
  setStatus(state === "failed" ? page.failed : page.pressAgain);
}

addEventListener("click", (event) => {
  const control = event.target.closest?.("a, button");
  if (!control) return;
  forget();
  // Links and the buttons of forms need no program.
  if (state === "running" || !control.matches("button[type=button]:not([aria-disabled=true])")) return;
  event.stopPropagation();
  // A change must not happen seconds after its click, when the user may think that the click has failed.
  if (state === "failed" || control.hasAttribute("data-no-replay")) return refuse();
  pending = { button: control, name: nameOf(control) };
  control.setAttribute("aria-busy", "true");
  setStatus(page.waiting);
}, true);

addEventListener("keydown", (event) => event.key === "Escape" && forget(), true);

// Only the program can send a form without a method. The browser would load the page again.
addEventListener("submit", (event) => {
  if (state === "running" || event.target.hasAttribute("method")) return;
  event.preventDefault();
  event.stopPropagation();
  refuse();
}, true);

// The start of the program resets the fields that it controls. In the order of their last edit, for radio buttons.
const entered = new Map();
addEventListener("input", ({ target }) => {
  if (state !== "loading") return;
  entered.delete(target);
  entered.set(target, { value: target.value, checked: target.checked });
}, true);

function enterAgain() {
  for (const [field, { value, checked }] of entered) {
    if (field.value === value && field.checked === checked) continue;
    Object.assign(field, { value, checked });
    for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, { bubbles: true }));
  }
  entered.clear();
}

function replay() {
  if (!pending) return;
  const { button, name } = pending;
  forget();
  // A live update may have removed the button, or given it another purpose.
  if (button.isConnected && nameOf(button) === name) button.click();
  else refuse();
}

function fail(error) {
  if (state !== "loading") return;
  state = "failed";
  console.warn(error);
  const wasPending = pending !== undefined;
  forget();
  if (wasPending) refuse();
  document.querySelector(".rail ~ .stage main")?.insertAdjacentHTML("afterbegin", page.notice);
}

// This is how a panic ends.
addEventListener("error", ({ error }) => error instanceof WebAssembly.RuntimeError && fail(error));

if (document.readyState === "loading") await new Promise((resolve) => addEventListener("DOMContentLoaded", resolve));
// Loading and compiling the program would delay the first frame. A hidden tab draws none.
await new Promise((resolve) => {
  requestAnimationFrame(() => setTimeout(resolve));
  setTimeout(resolve, 200);
});
try {
  const loading = Promise.all([import(page.script), fetch(page.wasm)]);
  prefetch(page.pageFiles);
  const [program, wasm] = await loading;
  await program.default({ module_or_path: wasm });
  if (!(await new Promise((done) => program.hydrate(page.base, done)))) throw new Error("a part is missing");
  state = "running";
  enterAgain();
  // On a phone, nothing announces a click.
  if (matchMedia("(pointer: coarse)").matches && document.querySelector(DIALOG_BUTTON)) prefetch(page.dialogFiles);
  // The page finishes its start in the next frame: an open member panel would then cover the dialog.
  setTimeout(() => requestAnimationFrame(replay));
} catch (error) {
  fail(error);
}

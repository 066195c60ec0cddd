// The rules for the look of every page, checked at three widths and in both themes.

import { expect, type Page, test } from "@playwright/test";
import { violations } from "./accessibility.ts";

/** axe is slow, so it runs in one theme for each width. Only colours differ between the themes. */
const SCREENS = [
  { width: 390, height: 844, themeForAxe: "light" },
  { width: 1280, height: 800, themeForAxe: "dark" },
  { width: 1440, height: 900, themeForAxe: "light" },
];

/** A tablet, upright and sideways. Only overflow is checked there. */
const OTHER_WIDTHS = [768, 1024];

/**
 * Saves `<name>-<width>-<theme>.png` in the test's output folder. A fault fails the test, but does not stop it, so that
 * one run has all screenshots.
 */
export async function checkScreens(page: Page, name: string) {
  expect.soft(await screenFaults(page, name), name).toEqual([]);
}

/** Leaves the page in the light theme and at its previous size. */
export async function screenFaults(page: Page, name: string): Promise<string[]> {
  const before = page.viewportSize()!;
  const faults: string[] = [];
  for (const { width, height, themeForAxe } of SCREENS) {
    await showWholePage(page, { width, height });
    const found = [...(await page.evaluate(overflowFaults)), ...(await page.evaluate(attentionFaults))];
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
      await page.screenshot({ path: test.info().outputPath(`${name}-${width}-${colorScheme}.png`), animations: "disabled" });
      if (colorScheme === themeForAxe) found.push(...(await violations(page)));
    }
    faults.push(...found.map((fault) => `${width} px: ${fault}`));
  }
  for (const width of OTHER_WIDTHS) {
    await showWholePage(page, { width, height: 800 });
    faults.push(...(await page.evaluate(overflowFaults)).map((fault) => `${width} px: ${fault}`));
  }
  await page.setViewportSize(before);
  return faults;
}

/** Makes the window as high as the page. A screenshot of the full page would cut off the navigation. */
export async function showWholePage(page: Page, { width, height }: { width: number; height: number }) {
  await page.setViewportSize({ width, height });
  const needed = await page.evaluate(() => (document.querySelector("dialog:modal") ? 0 : document.documentElement.scrollHeight));
  if (needed > height) await page.setViewportSize({ width, height: needed });
}

/** Runs in the browser. A card is any box with a border on both sides, or a cell of a table. */
function overflowFaults(): string[] {
  const faults = new Map<Element, string>();
  const label = (element: Element) => [element.localName, ...element.classList].join(".");

  const check = (content: string, box: DOMRect, parent: Element) => {
    let checksWidth = true;
    let checksHeight = true;
    for (let outer: Element | null = parent; outer !== null; outer = outer.parentElement) {
      const style = getComputedStyle(outer);
      if (style.display === "inline" || style.display === "contents") continue;
      // Readers can see that there is more: an ellipsis, or a region that is made for scrolling.
      if (style.overflowX !== "visible" && (style.textOverflow === "ellipsis" || outer.matches("[tabindex='0']"))) checksWidth = false;
      if (style.overflowY === "auto" || style.webkitLineClamp !== "none") checksHeight = false;
      const hasBorder = parseFloat(style.borderLeftWidth) > 0 && parseFloat(style.borderRightWidth) > 0;
      if (hasBorder || style.display === "table-cell" || style.overflowX !== "visible") {
        const card = outer.getBoundingClientRect();
        const sideways = checksWidth ? Math.max(card.left - box.left, box.right - card.right) : 0;
        const upOrDown = checksHeight ? Math.max(card.top - box.top, box.bottom - card.bottom) : 0;
        const excess = Math.round(Math.max(sideways, upOrDown));
        if (excess > 1 && !faults.has(outer)) faults.set(outer, `${content} leaves ${label(outer)} by ${excess} px`);
      }
      // Menus and dialogs float over their card.
      if (style.position === "absolute" || style.position === "fixed") return;
    }
  };

  const visit = (element: Element) => {
    // Text for screen readers is clipped away.
    if (getComputedStyle(element).clipPath !== "none") return;
    if (element.checkVisibility()) {
      if (element.matches("svg, input, select, button, .button, table")) check(label(element), element.getBoundingClientRect(), element.parentElement!);
      for (const node of element.childNodes) {
        if (!(node instanceof Text) || node.data.trim() === "") continue;
        const range = new Range();
        range.selectNode(node);
        const box = range.getBoundingClientRect();
        const text = `"${node.data.trim().slice(0, 40)}"`;
        if (box.width > 0) check(text, box, element);
        // Text that may break anywhere never leaves its card, however little room it gets.
        if (box.width < 56 && box.height > 80) faults.set(element, `${text} is squeezed into ${Math.round(box.width)} px`);
      }
    }
    for (const child of element.children) visit(child);
  };

  visit(document.body);
  const root = document.documentElement;
  if (root.scrollWidth > root.clientWidth) faults.set(root, `the page scrolls sideways by ${root.scrollWidth - root.clientWidth} px`);
  return [...new Set(faults.values())];
}

/** Runs in the browser. A page, or the dialog over it, has at most one banner of two sentences, and one main button. */
function attentionFaults(): string[] {
  const front = document.querySelector("dialog:modal") ?? document.body;
  const shown = (selector: string, within: Element = front) => [...within.querySelectorAll<HTMLElement>(selector)].filter((element) => element.checkVisibility());
  const faults: string[] = [];
  for (const [what, selector] of [["banners", ".banner"], ["main buttons", ".button-primary"]] as const) {
    const texts = shown(selector).map((element) => element.innerText);
    if (texts.length > 1) faults.push(`${texts.length} ${what}: ${texts.join(" | ")}`);
  }
  for (const banner of shown(".banner")) {
    const prose = (node: Node): string => {
      if (node instanceof Text) return node.data.replace(/\s+/g, " ");
      if (!(node instanceof Element) || node.matches("button, .button, summary, .unseen, details:not([open])")) return "";
      if (getComputedStyle(node).display === "none") return "";
      const text = [...node.childNodes].map(prose).join("");
      return node.matches("p, li, div") ? `\n${text}\n` : text;
    };
    // Not Intl.Segmenter: it misses a sentence that starts with a name in lower case.
    const sentences = prose(banner).split(/(?<=[.!?])\s|\n/).filter((sentence) => sentence.trim() !== "");
    if (sentences.length > 2) faults.push(`a banner has ${sentences.length} sentences: ${sentences.join(" | ")}`);
  }
  return faults;
}

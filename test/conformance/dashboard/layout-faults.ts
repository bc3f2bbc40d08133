/** Finds controls that are out of view, and texts that are squeezed or drawn over each other. */
import type { Page } from 'playwright-core';

/** Runs in the page, on the top dialog or else on the whole frame. */
const findFaults = `(async () => {
  for (let frames = 0; frames < 3; frames++) await new Promise(requestAnimationFrame);
  const root = [...document.querySelectorAll('dialog:modal')].at(-1) ?? document.querySelector('main');
  const faults = new Set();
  const brief = (text) => text.trim().slice(0, 40);
  const isShown = (one) => one.checkVisibility() && !one.closest('.visually-hidden, svg, option, textarea');
  const clipped = (box, from) => {
    let { left, right, top, bottom } = box;
    for (let one = from; one !== document.body; one = one.parentElement) {
      if (getComputedStyle(one).overflowX === 'visible') continue;
      const frame = one.getBoundingClientRect();
      [left, right] = [Math.max(left, frame.left), Math.min(right, frame.right)];
      [top, bottom] = [Math.max(top, frame.top), Math.min(bottom, frame.bottom)];
    }
    return { left: Math.max(left, 0), right: Math.min(right, innerWidth), top, bottom };
  };

  if (document.documentElement.scrollWidth > innerWidth) faults.add('the page scrolls sideways');
  for (const one of [root, ...root.querySelectorAll('.table')])
    if (one.scrollWidth > one.clientWidth + 1) faults.add('scrolls sideways: ' + brief(one.textContent));
  for (const row of root.querySelectorAll('.table:not([data-layout=cards]) tr'))
    if (row.offsetHeight > 200) faults.add('too high: ' + brief(row.textContent));
  // A diagram is larger than its frame by design.
  for (const one of root.querySelectorAll('button, .button, .tabs > a, input, select')) {
    if (!isShown(one) || one.closest('.diagram')) continue;
    const box = one.getBoundingClientRect();
    const { left, right } = clipped(box, one.parentElement);
    if (right - left < box.width - 2) faults.add('out of view: ' + brief(one.ariaLabel ?? one.textContent));
  }

  const boxes = [];
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode;
    // The buttons of a dialog float above its content.
    if (!node.data.trim() || !isShown(node.parentElement) || node.parentElement.closest('dialog .submit, .toasts')) continue;
    const range = new Range();
    range.selectNodeContents(node);
    const lines = [...range.getClientRects()];
    const height = range.getBoundingClientRect().height;
    if (height > 100 && lines.every(({ width }) => width < 40)) faults.add('squeezed: ' + brief(node.data));
    for (const box of lines) boxes.push({ ...clipped(box, node.parentElement), node });
  }
  boxes.sort((a, b) => a.top - b.top);
  for (const [at, one] of boxes.entries())
    for (let next = at + 1; boxes[next]?.top < one.bottom - 6; next++) {
      const other = boxes[next];
      const width = Math.min(one.right, other.right) - Math.max(one.left, other.left);
      if (width > 2 && other.bottom > other.top && one.node !== other.node)
        faults.add('overlap: ' + brief(one.node.data) + ' | ' + brief(other.node.data));
    }
  return [...faults];
})()`;

export const layoutFaults = (page: Page): Promise<string[]> => page.evaluate(findFaults);

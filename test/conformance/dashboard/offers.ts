/** Takes the actions that a page offers, and notes the requests that the cloud forbids. */
import type { Response } from 'playwright-core';
import type { DashboardUser } from './dashboard-user.ts';

/** Runs in the page. Opens each menu, and returns the labels or clicks the first `wanted`. */
const visitControls = (wanted: string | null) => `(async () => {
  const labels = [];
  const take = (within, selector) => {
    for (const one of within.querySelectorAll(selector)) {
      if (one.disabled || !one.checkVisibility() || one.closest('thead, .pager, .diagram, .tabs, .copyable, .command')) continue;
      const label = one.textContent.trim() || one.ariaLabel;
      if (label === ${JSON.stringify(wanted)}) return one;
      labels.push(label);
    }
  };
  const main = document.querySelector('main');
  for (const one of main.querySelectorAll('details')) one.open = true;
  let found = take(main, 'button:not([popovertarget]), a.button');
  for (const menu of main.querySelectorAll('.menu')) {
    if (found) break;
    menu.showPopover();
    for (let frames = 0; frames < 20 && menu.childElementCount === 0; frames++) await new Promise(requestAnimationFrame);
    found = take(menu, 'button');
    if (!found) menu.hidePopover();
  }
  if (found?.type === 'submit') await (${fillAndSubmit})(found.form);
  else found?.click();
  return [...new Set(labels)];
})()`;

const fillAndSubmit = `async (form) => {
  for (const one of form?.querySelectorAll(':is(input, textarea)[required]') ?? []) {
    if (one.value !== '') continue;
    one.value = { number: '1', date: '2099-01-01' }[one.type] ?? 'tour';
    one.dispatchEvent(new Event('input', { bubbles: true }));
    await new Promise(requestAnimationFrame);
  }
  form?.requestSubmit();
}`;

export const offersOn = (person: DashboardUser): Promise<string[]> =>
  person.page.evaluate(visitControls(null));

/** Also submits the form that the action opens, and does not wait for an undo. */
export async function takeOffer(person: DashboardUser, label: string): Promise<void> {
  await person.page.evaluate(visitControls(label));
  await person.settled();
  await person.page.evaluate(
    `(${fillAndSubmit})([...document.querySelectorAll('dialog:modal > form')].at(-1))`,
  );
  await person.page.evaluate("dispatchEvent(new Event('pagehide'))");
  await person.settled();
}

/** The requests that are forbidden during `work`. */
export async function forbiddenIn(
  { page }: DashboardUser,
  work: () => Promise<unknown>,
): Promise<string[]> {
  const found: string[] = [];
  const note = (answer: Response) => {
    if (Number(answer.headers()['x-pileus-refusal'] ?? answer.status()) === 403)
      found.push(`${answer.request().method()} ${answer.url()}`);
  };
  page.on('response', note);
  await work().finally(() => page.off('response', note));
  return found;
}

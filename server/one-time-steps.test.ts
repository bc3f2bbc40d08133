/** The list matches its page, and a step runs when its part opens. */
import * as fs from 'node:fs';
import { expect, test, vi } from 'vitest';
import { Failure, noObservers, silentLogger, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { oneTimeSteps, runOneTimeSteps } from './one-time-steps.ts';

const notYet = new Failure('busy', 'starting', 'Not yet');
const newContext = () => ({ clock: new VirtualClock(), log: silentLogger, observers: noObservers });

test('the steps are numbered without gaps, as docs/formats/README.md lists them', () => {
  const page = fs.readFileSync(new URL('../docs/formats/README.md', import.meta.url), 'utf8');
  const listed = [...page.matchAll(/^\| (\d+) \| (.+?) \|/gm)].map(([, n, name]) => `${n} ${name}`);
  expect(oneTimeSteps.map(({ number, name }) => `${number} ${name}`)).toEqual(listed);
  expect(oneTimeSteps.map(({ number }) => number)).toEqual(oneTimeSteps.map((_, at) => at + 2));
});

test('a failed step fails the opening of its part', async () => {
  const networks = { prepareVipPorts: () => Promise.reject(notYet) };
  await expect(
    runOneTimeSteps('network', networks, newContext(), new AsyncDisposableStack()),
  ).rejects.toThrow(withCode('starting'));
});

test('a step in the background retries until it succeeds, or its part closes', async () => {
  const [context, opened] = [newContext(), new AsyncDisposableStack()];
  const markInternalContainers = vi.fn().mockRejectedValueOnce(notYet).mockResolvedValue(undefined);
  const findFormerCopies = vi.fn().mockRejectedValue(notYet);
  await runOneTimeSteps('gateway', { markInternalContainers }, context, opened);
  await runOneTimeSteps('regions', { findFormerCopies }, context, opened);
  await context.clock.advance(60_000);
  expect(markInternalContainers).toHaveBeenCalledTimes(2);
  await opened.disposeAsync();
  findFormerCopies.mockClear();
  await context.clock.advance(60_000);
  expect(findFormerCopies).not.toHaveBeenCalled();
});

test('a step that keeps failing is logged once, with its cause', async () => {
  const { clock } = newContext();
  const log = silentLogger.child({});
  const warn = vi.spyOn(log, 'warn');
  const opened = new AsyncDisposableStack();
  const verifier = { endHandoffChecks: () => Promise.reject(notYet) };
  await runOneTimeSteps('verifier', verifier, { clock, log, observers: noObservers }, opened);
  await clock.advance(60_000);
  expect(warn).not.toHaveBeenCalled();
  await clock.advance(3_600_000);
  expect(warn.mock.calls).toMatchObject([[{ err: notYet }, expect.any(String)]]);
  await opened.disposeAsync();
});

import { expect, test } from 'vitest';
import { type SuspectDocumentSource, VirtualClock } from '#common';
import { doctorCalls, invalidDocumentsMax, scanMsMax } from './doctor-calls.ts';

const document = { resource: 'price book 1', cause: 'unknown fact', remedy: 'replace it' };

test('each scan is limited in count and time, and a failing one does not hide the others', async () => {
  const clock = new VirtualClock();
  const sources: Record<string, SuspectDocumentSource> = {
    whole: async function* () {
      yield document;
    },
    endless: async function* () {
      for (;;) yield document;
    },
    failing: async function* () {
      yield document;
      throw new Error('no quorum');
    },
    hanging: async function* (signal) {
      yield document;
      await clock.sleep(10 * scanMsMax, signal);
    },
  };
  const answer = doctorCalls(sources, clock)['doubtful-documents']?.({}, () => undefined);
  await clock.advance(scanMsMax);
  expect(await answer).toEqual([
    { kind: 'whole', documents: [document] },
    {
      kind: 'endless',
      documents: Array(invalidDocumentsMax).fill(document),
      incomplete: 'only the first 100 are listed',
    },
    { kind: 'failing', documents: [document], incomplete: 'no quorum' },
    { kind: 'hanging', documents: [document], incomplete: 'the scan took more than 60 seconds' },
  ]);
});

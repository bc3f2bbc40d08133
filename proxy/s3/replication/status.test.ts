import { expect, test } from 'vitest';
import type { Container, Fields } from '#objects';
import { replicationDocument } from '../config/replication.ts';
import { enabledRules, startTimes, startTimeUs } from './status.ts';

const destination = '<Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination>';
const document = `<Role>r</Role><Rule><Status>Enabled</Status><Prefix></Prefix>${destination}</Rule>`;
/** Only the system fields are read. */
const bucketWith = (system: Fields) => ({ system }) as Container;

test('an unchanged rule keeps its start time, unless that is in the future', () => {
  const rules = enabledRules(bucketWith({ [replicationDocument.field]: document }));
  const put = (present: Container, nowUs: number) =>
    bucketWith({ [replicationDocument.field]: document, ...startTimes(present, rules, nowUs) });
  const startsOf = (bucket: Container) => rules.map((rule) => startTimeUs(bucket, rule));
  const first = put(bucketWith({}), 500);
  expect(startsOf(put(first, 900))).toEqual([500]);
  expect(startsOf(put(first, 100))).toEqual([100]);
});

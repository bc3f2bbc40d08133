/**
 * Tests every option of the real `openstack` client. It is slow, so it runs before a release. `node
 * test/coverage/client-options.ts` lists the untested options.
 */
// @covers resources
// @needs root networks images python3-openstackclient python3-heatclient python3-neutronclient python3-osc-placement python3-swiftclient

import * as fs from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import {
  commandLineOfStep,
  mismatch,
  type Step,
  valueToSave,
  withSavedValues,
} from '../../conformance/client-options/steps.ts';
import { allSteps, coverage } from '../../conformance/client-options/walk.ts';
import { scratchFolder, TestCloud } from '../../support/cloud.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';
import { writeFiles } from './client-options/files.ts';

const files = scratchFolder('client-options');
/** Values from earlier responses, by the names that their steps assigned. */
const named = new Map([['files', files]]);

let cloud: TestCloud;
let newest: OpenStackClient;
let older: OpenStackClient;

beforeAll(async () => {
  writeFiles(files);
  cloud = await TestCloud.start(
    'client-options',
    'image: { guest: false }\ncompute: { hypervisor: fake, hosts: 2 }',
  );
  const client = (...more: readonly string[]) =>
    new OpenStackClient(cloud, { version: '3.65', folder: files, more });
  newest = client('--os-placement-api-version', '1.39');
  older = client('--os-compute-api-version', '2.12');
});

afterAll(async () => {
  newest?.close();
  older?.close();
  await cloud?.remove();
  fs.rmSync(files, { recursive: true, force: true });
});

async function expectStep(raw: Step): Promise<void> {
  const step = withSavedValues(raw, named);
  const client = step.older === true ? older : newest;
  const check = async () => {
    const printed = await client.run(commandLineOfStep(step));
    if (step.as !== undefined) named.set(step.as, valueToSave(step, printed));
    expect(mismatch(step, printed)).toBe('');
  };
  await (step.waits === true ? until(check) : check());
}

describe.each(Object.entries(allSteps))('%s', (_family, steps) => {
  test.each(steps.map((step) => ({ step, command: step.command })))('$command', ({ step }) =>
    expectStep(step),
  );
});

test('every option is tested or has a reason why not', async () => {
  const { left } = await coverage();
  expect(left.filter(({ why }) => why === undefined)).toEqual([]);
});

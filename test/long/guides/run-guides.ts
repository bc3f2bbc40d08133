/** Runs the commands of guides as they are printed, on one cloud. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { launcher, run, TestCloud } from '../../support/cloud.ts';

export interface Guide {
  /** Commands that create what the page says the reader already has. */
  readonly before?: string | (() => Promise<string>);
  /** Commands that check the outcome. */
  readonly after?: string;
  readonly prints: readonly (string | RegExp)[];
}

export const waitForGuestImage =
  'until ./pileus image list | grep -q "^pileus-guest  *active"; do sleep 2; done';

/** `guides` is keyed by the page's path in `docs/`. */
export function testGuides(guides: Readonly<Record<string, Guide>>, settings?: string): void {
  let cloud: TestCloud;
  beforeAll(async () => {
    cloud = await TestCloud.start('guides', settings);
    fs.symlinkSync(launcher, join(dirname(cloud.data), 'pileus'));
  });
  afterAll(() => cloud.remove());
  test.each(Object.entries(guides))('%s', async (page, { before = '', after = '', prints }) => {
    const cwd = dirname(cloud.data);
    const setup = typeof before === 'string' ? before : await before();
    const script = ['unset AWS_CA_BUNDLE', '. data/openrc', setup, scriptOf(page), after];
    const env = { HOME: cwd, XDG_CONFIG_HOME: cwd, AWS_EC2_METADATA_DISABLED: 'true' };
    const ran = await run('bash', ['-exc', script.join('\n')], { cwd, env, timeoutMs: 600_000 });
    expect(ran.code, ran.stderr.slice(-1_500)).toBe(0);
    for (const text of prints) expect(ran.stdout).toMatch(text);
  });
}

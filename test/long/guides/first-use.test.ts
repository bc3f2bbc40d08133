/** The README, then the tutorial, then the recipes for servers: as printed, and on one cloud. */
// @covers README.md docs/tutorial docs/recipes
// @needs root guest networks awscli curl jq libnbd-bin openssh-client python3-openstackclient
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { serverPages } from '../../conformance/guides/server-pages.ts';
import { greeting, readmeScript } from '../../install/readme-tour.ts';
import { launcher, root, run, runOk, TestCloud } from '../../support/cloud.ts';
import { serveMirror } from '../../support/image-mirror.ts';

const timeoutMs = 2_400_000;
let cloud: TestCloud;
let cwd: string;
let mirror: Awaited<ReturnType<typeof serveMirror>>;

beforeAll(async () => {
  cloud = await TestCloud.start('first-use', '', ['--only', 'storage']);
  cwd = dirname(cloud.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const guest = join(root, 'tools/guest-image/.cache/pileus-guest.qcow2');
  mirror = await serveMirror(fs.readFileSync(guest));
});
afterAll(async () => {
  mirror.close();
  if (fs.existsSync(join(cwd, 'trial'))) await run(launcher, ['testbed', 'down', 'trial'], { cwd });
  await cloud.remove();
});

function inShell(lines: readonly string[]): Promise<string> {
  const env = { HOME: cwd, PILEUS_IMAGE_MIRROR: mirror.url, AWS_EC2_METADATA_DISABLED: 'true' };
  return runOk('bash', ['-exc', lines.join('\n')], { cwd, env, timeoutMs });
}

test('the README and then the tutorial run in one shell', { timeout: timeoutMs }, async () => {
  const contents = fs.readFileSync(join(root, 'docs/README.md'), 'utf8');
  const pages = contents.match(/tutorial\/[\w-]+\.md/g) ?? [];
  const readme = readmeScript.replace(/^apt-get .*\n/gm, '');
  const printed = await inShell([readme, ...pages.map((page) => scriptOf(page))]);
  for (const text of [greeting, 'guest 42', 'Buy milk', 'Important', /^m3 /m])
    expect(printed).toMatch(text);
  expect(printed).toMatch(serverPages['tutorial/servers']);
});

const recipes = Object.entries(serverPages).filter(([page]) => page.startsWith('recipes/'));
test.each(recipes)('%s', { timeout: timeoutMs }, async (page, prints) => {
  // The mirror serves the small guest, which has only root. `cloud-image` boots a real Debian.
  const script = scriptOf(`${page}.md`).replace('--image debian-13', '$& --user root');
  expect(await inShell(['. data/openrc', script])).toMatch(prints);
});

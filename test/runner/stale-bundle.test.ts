import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from './test-files.ts';

test.each([
  ['fails', 'process.exit(1)'],
  ['declines, as for lack of memory', ''],
])('test clouds run the sources and no former bundle if the build %s', (_, build) => {
  using scratch = fs.mkdtempDisposableSync(join(fs.realpathSync(tmpdir()), 'pileus-bundle-'));
  const bundles = `.runtime/program/${scratch.path.replaceAll('/', '+')}`;
  for (const [path, text] of Object.entries({
    pileus: fs.readFileSync(join(root, 'pileus'), 'utf8'),
    '.node-version': `${process.versions.node}\n`,
    'node_modules/.pileus-production': '',
    'tools/bundle/build.ts': build,
    'cli/main.ts': "console.log('sources')",
    [`${bundles}/current`]: 'former\n',
    [`${bundles}/former/heavy`]: 'up\n',
    [`${bundles}/former/places.js`]: '',
    [`${bundles}/former/light/cli/main.js`]: "console.log('former bundle')",
  })) {
    fs.mkdirSync(dirname(join(scratch.path, path)), { recursive: true });
    fs.writeFileSync(join(scratch.path, path), text);
  }
  const outputWith = (PILEUS_BUNDLE: string) =>
    spawnSync('sh', [join(scratch.path, 'pileus'), '--version'], {
      env: { PATH: `${dirname(process.execPath)}:${process.env.PATH}`, PILEUS_BUNDLE },
      encoding: 'utf8',
    }).stdout;
  expect(outputWith('done')).toBe('former bundle\n');
  outputWith('now');
  expect(outputWith('done')).toBe('sources\n');
});

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkPrograms } from './join-check.ts';
import { findPatroni } from './programs.ts';

const joining = (facts: Record<string, string>) => () =>
  checkPrograms({
    controller: { name: 'm1', facts: { postgresql: '15,13' } },
    applicant: { name: 'm2', facts },
  });

test("a joining machine needs the failover programs and the cluster's PostgreSQL version", () => {
  expect(joining({ postgresql: '17,15' })).not.toThrow();
  expect(joining({ postgresql: '17,13' })).toThrow('Install postgresql-15 there');
  expect(joining({ postgresql: '15', failoverLacks: 'lacks etcd' })).toThrow(
    'Machine m2 lacks etcd',
  );
});

test('an installed Patroni 3 is ignored in favor of Patroni 4', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-patroni-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const path = ['3.0.2', '4.0.7'].map((version) => {
    fs.mkdirSync(join(folder, version));
    fs.writeFileSync(join(folder, version, 'patroni'), `#!/bin/sh\necho patroni ${version}\n`, {
      mode: 0o755,
    });
    return join(folder, version);
  });
  expect(await findPatroni(path.join(':'))).toEqual([join(folder, '4.0.7', 'patroni')]);
});

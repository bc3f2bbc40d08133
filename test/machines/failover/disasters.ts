/** The procedures that work alike with SQLite and with the managed PostgreSQL. */

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { failoverOf, type Trial } from './trial.ts';

export function testDisasters(trial: Trial): void {
  test('a backup from one member, restored on another, sets the whole cluster back', async () => {
    const { witness, third } = await trial.settled();
    const [file, input] = [join(trial.machines.folder, 'backup'), 'a long passphrase\n'];
    await witness.pileus(['backup', 'create', file], { input });
    expect(await trial.write(witness)).toBe(201);
    const later = trial.acknowledged.pop();
    await third.pileus(['down']);
    await third.pileus(['backup', 'restore', file], { input });
    await third.pileus(['up']);
    await until(
      () => failoverOf(witness),
      ({ controller }) => controller === third.name,
    );
    await trial.settled();
    expect(await trial.names(witness)).not.toContain(later);
    await trial.expectNoLoss(witness);
    expect((await witness.status()).problems.join()).toContain('the database was restored');
    await call(dataFolder(witness.data), 'recovery-finish', { force: true });
  });

  test('the last survivor continues alone, and the cluster grows again', async () => {
    const { controller, witness, third } = await trial.settled();
    const body = 'x'.repeat(100_000);
    await trial.object(witness, 'before', body);
    await Promise.all([controller.powerOff(), third.powerOff()]);
    await until(
      () => failoverOf(witness),
      ({ pending }) => pending.join().includes('quorum'),
    );
    await expect(witness.pileus(['recover'])).rejects.toThrow('add --accept-loss');
    expect(await witness.pileus(['recover', '--accept-loss'])).toMatch(
      /\b(\d+) of \1 ring partitions/,
    );
    expect(await trial.object(witness, 'before')).toBe(body);
    expect(await trial.write(witness)).toBe(201);
    for (const machine of [controller, third]) await trial.replace(machine, witness);
    await trial.settled();
    await third.pileus(['failover', 'switchover']);
    await witness.powerOff();
    await trial.expectNoLoss(third);
    expect(await trial.object(third, 'before')).toBe(body);
  });
}

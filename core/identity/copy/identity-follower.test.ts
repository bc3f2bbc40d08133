/** Authentication in the data plane while the control plane runs, is down, or restarts. */
// @slow

import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Failure, replaceWhole, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { epochsLogged } from '../facts/stored-facts.ts';
import type { IdentityTables } from '../tables.ts';
import { accepts, userIn } from '../testing/copy-users.ts';
import { copyPath, Planes } from '../testing/planes.ts';
import { headerBytes } from './copy-file.ts';

const unavailable = { kind: 'unreachable', code: 'identity-copy-unavailable' };

async function start(): Promise<Planes> {
  const planes = await Planes.start();
  onTestFinished(() => planes.close());
  return planes;
}

describe('without the control plane', () => {
  it('validates keys and tokens that it has never seen, also after a restart', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'ann');
    await planes.stopControl();
    await planes.restartFollower();
    const { follower } = planes;
    expect((await follower.s3Secret(ann.accessKey))?.secretKey).toBe(ann.secretKey);
    expect((await follower.validateToken(ann.token))?.user.name).toBe('ann');
    expect((await follower.findOwner({ id: ann.projectId }))?.name).toBe('ann');
    expect(await follower.isProjectOpen(ann.projectId)).toBe(true);
    expect(await accepts(planes, { accessKey: 'none', token: 'none' })).toEqual([false, false]);
    expect(planes.asked).toEqual([]);
  });

  it('fails logins and delegation tokens as unavailable, not as invalid', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'ann');
    const { follower, cloud } = planes;
    const lent = String(await cloud.identity.tokenOf(await cloud.identity.delegate(ann.token)));
    const both = () => [
      follower.authenticatePassword('ann:ann', 'ann'),
      follower.validateToken(lent),
    ];
    expect(await Promise.all(both())).toMatchObject([
      { info: { user: { name: 'ann' } } },
      { user: { name: 'ann' } },
    ]);
    const failures = async () =>
      (await Promise.allSettled(both())).map((one) => one.status === 'rejected' && one.reason.kind);
    planes.link = 'cut';
    expect(await failures()).toEqual(['unreachable', 'unreachable']);
    planes.link = 'frozen';
    vi.spyOn(planes.clock, 'after').mockImplementation((_ms, run) => systemClock.after(0, run));
    expect(await failures()).toEqual(['unreachable', 'unreachable']);
  });

  it('stores no readable secret or name on disk', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'annabelle');
    const text = (await planes.readCopy()).toString('latin1');
    expect([ann.secretKey, ann.userId, 'annabelle'].filter((one) => text.includes(one))).toEqual(
      [],
    );
  });
});

describe('a change', () => {
  it.each(['up', 'cut', 'frozen'] as const)(
    'is in force when it returns: link %s',
    async (link) => {
      const planes = await start();
      planes.link = link;
      const ann = await userIn(planes, 'ann');
      expect(await accepts(planes, ann)).toEqual([true, true]);
      let isTold = false;
      planes.follower.onRevoked(() => {
        isTold = true;
      });
      await planes.cloud.identity.removeUser('ann');
      // Either the caches were cleared, or `isCurrent` prevents their use.
      expect([isTold, planes.follower.isCurrent()]).toEqual([link === 'up', link === 'up']);
      expect(await accepts(planes, ann)).toEqual([false, false]);
      expect(isTold).toBe(true);
    },
  );

  it('is in force for each of many callers at once', async () => {
    const planes = await start();
    const names = Array.from({ length: 12 }, (_, at) => `user-${at}`);
    const lives = names.map(async (name) => {
      const user = await userIn(planes, name);
      const before = await accepts(planes, user);
      await planes.cloud.identity.removeUser(name);
      return [...before, ...(await accepts(planes, user))];
    });
    expect(await Promise.all(lives)).toEqual(names.map(() => [true, true, false, false]));
  });

  it('writes the same amount however many users there are', async () => {
    const planes = await start();
    const growth = async (name: string) => {
      const before = (await planes.readCopy()).length;
      await userIn(planes, name);
      return (await planes.readCopy()).length - before;
    };
    const amongFew = await growth('ann');
    for (let at = 0; at < 20; at++) await userIn(planes, `user-${at}`);
    expect(await growth('bob')).toBe(amongFew);
  });

  it('keeps the file and the change log bounded', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'ann');
    const db = planes.cloud.state.db.$extendTables<IdentityTables>();
    const { identity } = planes.cloud;
    // Large entries fill the file in few changes.
    const touch = async (at: number) => {
      const name = String(at).padEnd(40_000, 'x');
      await db.updateTable('identity_user').set({ name }).where('id', '=', ann.userId).execute();
      await identity.rotateTokenKey();
    };
    for (let at = 0; at < 20; at++) await touch(at);
    expect((await planes.readCopy()).length).toBeLessThan(400_000);
    expect((await planes.follower.s3Secret(ann.accessKey))?.user.name).toMatch(/^19x/);
    // The file is now further behind than the log reaches.
    await db.deleteFrom('identity_credential').execute();
    await db
      .updateTable('identity_epoch')
      .set({ epoch: 2 * epochsLogged - 1 })
      .execute();
    await identity.rotateTokenKey();
    const logged = await db.selectFrom('identity_change').select('epoch').distinct().execute();
    expect(logged).toEqual([{ epoch: 2 * epochsLogged }]);
    expect(await accepts(planes, ann)).toEqual([false, true]);
  });

  it('that cannot be written fails, and the older state is not served', async () => {
    const planes = await start();
    const [ann, bob] = [await userIn(planes, 'ann'), await userIn(planes, 'bob')];
    planes.disk.faults.capacityBytes = 100;
    await expect(planes.cloud.identity.removeUser('ann')).rejects.toMatchObject({
      code: 'disk-full',
    });
    await planes.restartFollower();
    await expect(accepts(planes, ann)).rejects.toMatchObject(unavailable);
    delete planes.disk.faults.capacityBytes;
    await until(async () => expect(await accepts(planes, bob)).toEqual([true, true]));
    expect(await accepts(planes, ann)).toEqual([false, false]);
  });
});

describe('a start of the control plane', () => {
  it('does not rewrite a copy that is up to date', async () => {
    const planes = await start();
    await userIn(planes, 'ann');
    const before = await planes.readCopy();
    await planes.stopControl();
    await planes.startControl();
    expect((await planes.readCopy()).equals(before)).toBe(true);
  });

  it('publishes what was committed just before a crash', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'ann');
    planes.disk.faults.before = () => {
      throw new Failure('unreachable', 'disk-error', 'The process is dead');
    };
    await expect(planes.cloud.identity.removeUser('ann')).rejects.toThrow(withCode('disk-error'));
    await planes.stopControl();
    delete planes.disk.faults.before;
    expect(await accepts(planes, ann)).toEqual([true, true]);
    await planes.startControl();
    expect(await accepts(planes, ann)).toEqual([false, false]);
  });

  it('refuses a token that it has verified once the token keys are replaced', async () => {
    const planes = await start();
    const { identity } = planes.cloud;
    const ann = await userIn(planes, 'ann');
    const delegation = await identity.delegate(ann.token);
    expect(await accepts(planes, ann)).toEqual([true, true]);
    await identity.replaceTokenKeys();
    expect(await accepts(planes, ann)).toEqual([true, false]);
    expect(await identity.validateToken(ann.token)).toBeUndefined();
    expect(await identity.tokenOf(delegation)).toBeDefined();
    const { token = '' } = (await identity.authenticatePassword('ann:ann', 'ann')) ?? {};
    expect(await accepts(planes, { ...ann, token })).toEqual([true, true]);
  });

  it('follows a restored database', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'ann');
    const file = join(planes.database.folder, 'state.sqlite');
    await planes.stopControl();
    const backup = fs.readFileSync(file);
    await planes.startControl();
    const bob = await userIn(planes, 'bob');
    await planes.cloud.identity.setPassword('ann', 'another');
    expect([await accepts(planes, ann), await accepts(planes, bob)]).toEqual([
      [true, false],
      [true, true],
    ]);
    await planes.stopControl();
    fs.writeFileSync(file, backup);
    await planes.startControl();
    expect([await accepts(planes, ann), await accepts(planes, bob)]).toEqual([
      [true, true],
      [false, false],
    ]);
  });
});

describe('a lost copy', () => {
  const flipped = (at: (length: number) => number) => (bytes: Buffer) => {
    const place = at(bytes.length);
    bytes.writeUInt8(bytes.readUInt8(place) ^ 1, place);
    return bytes;
  };
  const damages: Record<string, (bytes: Buffer, lengthBefore: number) => Buffer | undefined> = {
    missing: () => undefined,
    empty: () => Buffer.alloc(0),
    'without its last change': (bytes, lengthBefore) => bytes.subarray(0, lengthBefore),
    'of another version': flipped(() => 10),
    'with a wrong end': flipped(() => headerBytes - 5),
    'with a wrong length of a record': flipped(() => headerBytes),
    'with a wrong last bit': flipped((length) => length - 1),
  };

  it('neither accepts nor rejects credentials, and is fetched again', async () => {
    const planes = await start();
    const ann = await userIn(planes, 'ann');
    for (const [name, damage] of Object.entries(damages)) {
      const bob = await userIn(planes, 'bob');
      const lengthBefore = (await planes.readCopy()).length;
      await planes.cloud.identity.removeUser('bob');
      const damaged = damage(await planes.readCopy(), lengthBefore);
      if (damaged === undefined) await planes.disk.remove(copyPath);
      else await replaceWhole(planes.disk, copyPath, damaged);
      await planes.restartFollower();
      await expect(accepts(planes, bob), name).rejects.toMatchObject(unavailable);
      await until(async () => expect(await accepts(planes, ann)).toEqual([true, true]));
      expect(await accepts(planes, bob), name).toEqual([false, false]);
    }
  });

  it('is written by the next change, or the next start', async () => {
    const planes = await start();
    await planes.disk.remove(copyPath);
    const ann = await userIn(planes, 'ann');
    expect(await accepts(planes, ann)).toEqual([true, true]);
    await planes.stopControl();
    await planes.disk.remove(copyPath);
    await planes.restartFollower();
    await expect(planes.follower.isProjectOpen(ann.projectId)).rejects.toMatchObject(unavailable);
    await planes.startControl();
    expect(await accepts(planes, ann)).toEqual([true, true]);
  });
});

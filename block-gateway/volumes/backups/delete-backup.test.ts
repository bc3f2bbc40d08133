/** Deletions and backups whose calls to the store interleave. A finished backup is whole. */
import { expect, it } from 'vitest';
import { isFailure, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { backupFixture, blocks } from '../../testing/backup-fixture.ts';
import { collectGarbage, deleteBackup } from './delete-backup.ts';
import { BackupFolder } from './stored/backup-folder.ts';

type Scene = Awaited<ReturnType<typeof backupFixture>>;
type Place = ReturnType<Scene['hooked']>;

/** Runs the actors in turns of random length, and switches only at a call to the store. */
async function interleave(
  scene: Scene,
  seed: number,
  actors: ((place: Place) => Promise<unknown>)[],
) {
  const random = seededRandom(seed);
  const waiting = actors.map((): (() => void)[] => []);
  let isDone = false;
  const outcomes = Promise.allSettled(
    actors.map((act, at) =>
      act(scene.hooked(() => new Promise<void>((go) => waiting[at]?.push(go)))),
    ),
  ).finally(() => {
    isDone = true;
  });
  for (let turn = 0; !isDone;) {
    await new Promise(setImmediate);
    if (waiting[turn]?.length === 0 || random.below(7) === 0) turn = random.below(actors.length);
    waiting[turn]?.shift()?.();
  }
  for (const outcome of await outcomes)
    if (outcome.status === 'rejected' && !isFailure(outcome.reason, 'busy')) throw outcome.reason;
}

it.each(['parent', 'child'])(
  'a backup and a collection run while the %s is deleted',
  async (victim) => {
    const scene = await backupFixture();
    const { volumes, id: volume, calls, place, objects } = scene;
    const requestOf = (id: string) => ({ id, volume, snapshot: id, prefix: `${volume}/${id}` });
    await scene.write(0, blocks, 'parent');
    await volumes.snapshot(volume, { id: 'parent' });
    const parent = await volumes.backup({ ...place, ...requestOf('parent') });
    await scene.write(3, 1);
    await volumes.snapshot(volume, { id: 'child' });
    const before = [...objects];
    const seen = new Set<string>();
    for (let seed = 0; seed < casesOf({ usual: 50, all: 3000 }); seed++) {
      objects.clear();
      for (const [name, bytes] of before) objects.set(name, bytes);
      let outcome = 'failed';
      await interleave(scene, seed, [
        async ({ store }) => {
          const { chain } = await volumes.backup({ ...requestOf('child'), store, parent });
          outcome = chain.length === 0 ? 'full' : 'incremental';
        },
        ({ store }) => deleteBackup({ store, record: requestOf(victim) }),
        ({ store }) => collectGarbage(new BackupFolder(store, `${volume}/`)),
      ]);
      seen.add(outcome);
      const left = (await calls.list(place)).filter(({ state }) => state !== 'unfinished');
      expect(
        left.some(({ id }) => id !== victim),
        `seed ${seed}`,
      ).toBe(true);
      for (const { backup } of left)
        expect((await calls.verify(place, { backup })).damage, `seed ${seed}`).toBeUndefined();
    }
    expect([...seen].sort()).toEqual([victim === 'parent' ? 'full' : 'failed', 'incremental']);
  },
);

it('a collection that stalls at any call misses no backup that replaces its parent', async () => {
  const { write, backUp, remove, hooked, id, calls, place } = await backupFixture();
  await write(0, blocks, 'text');
  let { prefix } = await backUp();
  for (let step = 0, left = -1; left < 0; step++) {
    left = step;
    const { store } = hooked(async () => {
      if (left-- !== 0) return;
      const parent = prefix;
      ({ prefix } = await backUp());
      await remove(parent);
    });
    await collectGarbage(new BackupFolder(store, `${id}/`));
    expect((await calls.verify(place, { backup: prefix })).damage).toBeUndefined();
  }
});

/** Reshards a container between requests to API nodes that have the old shard map cached. */
import type { InterleavingParts } from './interleavings.ts';
import type { KeyHistory } from './key-history.ts';
import { account } from './object-clients.ts';
import { ignoringFailures } from './refused-by.ts';

const stepsMax = 8;

export async function reshardContainer(
  { random, clients, fronts }: InterleavingParts,
  name: KeyHistory,
): Promise<void> {
  const { signal } = new AbortController();
  const mover = fronts[random.below(fronts.length)];
  if (mover === undefined) return;
  const use = () =>
    Promise.all(
      clients.map((client) => (random.below(2) === 0 ? client.write(name) : client.look(name))),
    );
  await use();
  await ignoringFailures(() =>
    mover.ask(async ({ containers, shards }) => {
      await shards.spread(await containers.open(account, name.box.name), 1 + random.below(3));
      for (let step = 0; step < stepsMax && (await shards.work.step(signal)) === 'busy'; step++);
    }),
  );
  await use();
}

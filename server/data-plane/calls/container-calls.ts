import {
  type BackgroundWork,
  type Clock,
  Counter,
  Failure,
  Gauge,
  type Logger,
  type Metrics,
  startJob,
  type WorkObservers,
} from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { ObjectService } from '#objects';
import { meterReplication } from './replication-metrics.ts';

const splitBy = 4;

export function containerCalls({
  containers,
  shards,
}: {
  readonly containers: Pick<ObjectService['containers'], 'open' | 'holdings'>;
  readonly shards: Pick<ObjectService['shards'], 'show' | 'spread'>;
}): Handlers<'container-'> {
  const change =
    (
      pick: (present: number, requested: number | undefined) => number,
    ): Handlers['container-split'] =>
    async ({ account, container: name, shards: requested }) => {
      const container = await containers.open(account, name);
      const { shards: present } = await shards.show(container);
      return await shards.spread(container, pick(present, requested));
    };
  return {
    'container-show': async ({ account, container: name }) => {
      const container = await containers.open(account, name);
      const { objects, bytes } = await containers.holdings(container);
      return { ...(await shards.show(container)), id: container.id, objects, bytes };
    },
    'container-split': change((present, requested = Math.min(256, present * splitBy)) => {
      if (requested < present) throw wrongWay(present, 'merge');
      return requested;
    }),
    'container-merge': change((present, requested = 1) => {
      if (requested > present) throw wrongWay(present, 'split');
      return requested;
    }),
  };
}

function wrongWay(shards: number, command: string): Failure {
  return new Failure(
    'invalid',
    'shards-invalid',
    `This command cannot change the container's number of shards in that direction. Use \`bucket ${command}\``,
    {
      facts: { shards },
    },
  );
}

const idleMs = 1_000;
/** Another member takes over a move that stalls for six seconds. */
const restMsMax = 2_000;

/** Moves rows without rest while no client is served, and otherwise for half of the time. */
export function yieldingToClients(
  { work, yieldsToClients }: Pick<ObjectService['shards'], 'work' | 'yieldsToClients'>,
  clock: Clock,
): BackgroundWork {
  const step: BackgroundWork['step'] = async (signal) => {
    const startedMs = clock.monotonicMs();
    const outcome = await work.step(signal);
    if (outcome === 'busy' && (await yieldsToClients()))
      await clock.sleep(Math.min(clock.monotonicMs() - startedMs, restMsMax), signal);
    return outcome;
  };
  return {
    ...work,
    step,
    get lastError() {
      return work.lastError;
    },
  };
}

export function startContainerWork(
  { shards, replication }: Pick<ObjectService, 'shards' | 'replication'>,
  parts: {
    readonly clock: Clock;
    readonly log: Logger;
    readonly observers: WorkObservers;
    readonly metrics: Metrics;
  },
  opened: AsyncDisposableStack,
): void {
  meterReplication(replication, parts);
  const registers = [parts.metrics];
  new Gauge({
    name: 'pileus_containers_spreading',
    help: 'Containers that are being resharded; `pileus status` names them.',
    registers,
    collect() {
      this.set(shards.progress().containersMoving);
    },
  });
  new Counter({
    name: 'pileus_container_rows_moved_total',
    help: 'Container rows that this process has moved between shards.',
    registers,
    collect() {
      this.reset();
      this.inc(shards.progress().rowsMoved);
    },
  });
  const job = startJob(yieldingToClients(shards, parts.clock), {
    ...parts,
    restRatio: 0,
    idleMs,
    isPoll: true,
  });
  opened.defer(() => job.stop());
}

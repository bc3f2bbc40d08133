import {
  type Clock,
  Counter,
  Failure,
  Gauge,
  type Logger,
  type Metrics,
  startWorker,
  type Undo,
} from '#common';
import type { ObjectService } from '#objects';
import type { Handlers } from '../../control/call-table.ts';
import { meterReplication } from './replication-metrics.ts';

const splitBy = 4;

export function containerCalls({
  containers,
  shards,
}: {
  readonly containers: Pick<ObjectService['containers'], 'open' | 'usage'>;
  readonly shards: Pick<ObjectService['shards'], 'show' | 'spread'>;
}): Handlers<'container-'> {
  const change =
    (pick: (present: number, asked: number | undefined) => number): Handlers['container-split'] =>
    async ({ account, container: name, shards: asked }) => {
      const container = await containers.open(account, name);
      const { shards: present } = await shards.show(container);
      return await shards.spread(container, pick(present, asked));
    };
  return {
    'container-show': async ({ account, container: name }) => {
      const container = await containers.open(account, name);
      const { objects, bytes } = await containers.usage(container);
      return { ...(await shards.show(container)), objects, bytes };
    },
    'container-split': change((present, asked = Math.min(256, present * splitBy)) => {
      if (asked < present) throw wrongWay(present, 'merge');
      return asked;
    }),
    'container-merge': change((present, asked = 1) => {
      if (asked > present) throw wrongWay(present, 'split');
      return asked;
    }),
  };
}

function wrongWay(shards: number, command: string): Failure {
  return new Failure(
    'invalid',
    'shards-invalid',
    `This command cannot change the container's number of shards in that direction. Use \`container ${command}\``,
    {
      facts: { shards },
    },
  );
}

/** Half of the time at most goes to moving rows; clients come first. */
const restRatio = 1;
const idleMs = 1_000;

export function startContainerWork(
  { shards, replication }: Pick<ObjectService, 'shards' | 'replication'>,
  parts: { readonly clock: Clock; readonly log: Logger; readonly metrics: Metrics },
  opened: Undo,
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
  const worker = startWorker(shards.work, { ...parts, restRatio, idleMs });
  opened.add(() => worker.stop());
}

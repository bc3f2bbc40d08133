/** The control calls behind `pileus container …`, and the work that they begin. */
import { Type } from 'typebox';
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
import type { ContainerState } from '../../control/answers.ts';
import { parseArguments } from '../../control/arguments.ts';
import type { ControlHandler } from '../../control/protocol.ts';

const Text = Type.String({ minLength: 1, maxLength: 256 });
const Place = Type.Object({ account: Text, container: Text });
const Change = Type.Object({
  ...Place.properties,
  shards: Type.Optional(Type.Integer({ minimum: 1, maximum: 256 })),
});

const splitBy = 4;

export function containerCalls({
  containers,
  shards,
}: {
  readonly containers: Pick<ObjectService['containers'], 'open' | 'usage'>;
  readonly shards: Pick<ObjectService['shards'], 'show' | 'spread'>;
}): Readonly<Record<string, ControlHandler>> {
  const change =
    (pick: (present: number, asked: number | undefined) => number): ControlHandler =>
    async (args) => {
      const { account, container: name, shards: asked } = parseArguments(Change, args);
      const container = await containers.open(account, name);
      const { shards: present } = await shards.show(container);
      return await shards.spread(container, pick(present, asked));
    };
  return {
    'container-show': async (args): Promise<ContainerState> => {
      const { account, container: name } = parseArguments(Place, args);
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
  { shards }: Pick<ObjectService, 'shards'>,
  parts: { readonly clock: Clock; readonly log: Logger; readonly metrics: Metrics },
  opened: Undo,
): void {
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

/** Takes, lists and releases the holders of a volume, from any gateway (./DESIGN.md). */
import { Failure } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import { noHolder, type VolumeHead } from '../../engine/head/head.ts';
import { type Attachments, missingAttachment } from '../attachments.ts';
import { findCurrentHead, volumeIdOf } from '../contents/content-row.ts';
import type { TakeRequest, VolumeHolding, VolumeWriter } from '../service.ts';
import {
  admitted,
  displaced,
  type Holder,
  type Holding,
  hostFence,
  rivalsOf,
  without,
} from './holding.ts';
import { changeHolding, readHolding } from './holding-row.ts';
import type { HolderCalls, Router } from './router.ts';
import type { VolumeConnection } from './traffic.ts';

const gatewayLimitMs = 3_000;

export class Holdings {
  private readonly context: EngineContext;
  private readonly attachments: Attachments;
  private readonly router: () => Router;

  constructor(context: EngineContext, attachments: Attachments, router: () => Router) {
    this.context = context;
    this.attachments = attachments;
    this.router = router;
  }

  /** The compare-and-set decides. Until the secret is issued, nobody can write. */
  async take(request: TakeRequest): Promise<number> {
    const { tables, clock } = this.context;
    const { volume, attachment, host = attachment, beside } = request;
    const isShared = (await this.attachments.get(volume, attachment)).multiattach === true;
    const sinceUs = Math.floor(clock.nowUs());
    const entrant = { attachment, kind: 'taken', host, sinceUs, isShared, gateway: '' } as const;
    const { seen, others } = await this.observe(volume, { decides: request.force !== true });
    // A guest that has only read so far holds nothing yet.
    const clients = others.filter((one) => ![attachment, ...seen.fenced].includes(one.attachment));
    const readers = beside !== undefined || isShared ? [] : clients;
    const [client] = readers;
    if (client !== undefined && !request.force)
      throw heldBy(volume, { ...client, host: client.address, kind: 'export' });
    let losers: readonly Holder[] = [];
    const { generation } = await changeHolding(tables, volume, (present) => {
      if (beside !== undefined && !present.holders.some((one) => one.attachment === beside))
        throw notHeldBy(volume, beside);
      const rivals = rivalsOf(present, entrant);
      losers = beside === undefined ? rivals : [];
      const blocker =
        beside === undefined
          ? rivals.find((one) => !mayDisplace(one, request.force, seen))
          : rivals.find((one) => one.kind === 'server' || one.attachment !== beside);
      if (blocker !== undefined) throw heldBy(volume, blocker);
      const next = admitted(present, entrant, losers);
      const fenced = new Set([...next.fenced, ...readers.map((one) => one.attachment)]);
      return { ...next, fenced: [...fenced] };
    });
    await this.endAccess(volume, losers, generation);
    const butNonce = await this.attachments.issue(volume, attachment, generation);
    if (butNonce === undefined) {
      await this.forget(volume, attachment);
      throw missingAttachment(volume, attachment);
    }
    await this.router().disconnect(volume, { attachment, butNonce });
    return generation;
  }

  /** With `generation`, a late call does not end a later hold. */
  async giveBack(volume: string, attachment: string, generation?: number): Promise<void> {
    const isMeant = (one: Holder) =>
      one.attachment === attachment && (generation ?? one.generation) === one.generation;
    await this.release(volume, isMeant, () => false);
  }

  /** Returns the holders that it has released. */
  async releaseUnconnected(volume: string): Promise<VolumeWriter[]> {
    const { seen, connections } = await this.observe(volume, { decides: true });
    const isSilent = (fence: string) =>
      !isConnected(connections, fence) &&
      !connections.some(
        ({ attachment = '', address = '' }) => hostFence(attachment, address) === fence,
      );
    const released = await this.release(volume, (one) => isIdle(one, seen), isSilent);
    return released.map((one) => writerOf({ ...one, isConnected: false }));
  }

  async forget(volume: string, attachment: string): Promise<void> {
    await changeHolding(this.context.tables, volume, (present) => {
      const { fenced, ...rest } = without(present, attachment);
      return {
        ...rest,
        fenced: fenced.filter((one) => !one.startsWith(hostFence(attachment, ''))),
      };
    });
  }

  async get(volume: string): Promise<VolumeHolding> {
    return (await this.observe(volume)).seen;
  }

  /** The holders other than servers, and the connected clients that could become holders. */
  async writers(volume: string): Promise<VolumeWriter[]> {
    const { seen, others } = await this.observe(volume);
    return [...seen.holders.filter(({ kind }) => kind !== 'server').map(writerOf), ...others];
  }

  private async release(
    volume: string,
    select: (holder: Holder) => boolean,
    isUnfenced: (attachment: string) => boolean,
  ): Promise<readonly Holder[]> {
    let released: readonly Holder[] = [];
    const { generation } = await changeHolding(this.context.tables, volume, (present) => {
      released = present.holders.filter(select);
      return {
        generation: present.generation + Math.min(released.length, 1),
        holders: present.holders.filter((one) => !released.includes(one)),
        fenced: present.fenced.filter((one) => !isUnfenced(one)),
      };
    });
    await this.endAccess(volume, released, generation);
    return released;
  }

  /**
   * A gateway that misses this call reads the row before it serves the next client (`seats.ts`).
   */
  private async endAccess(volume: string, losers: readonly Holder[], generation: number) {
    for (const { attachment, kind } of losers) {
      // A gateway of release 0.7 knows only the secrets.
      if (kind === 'taken') await this.attachments.issue(volume, attachment, generation);
      await this.router().disconnect(volume, { attachment });
    }
  }

  /**
   * Each gateway first stores the ends of its clients. A missing answer does not prove that a
   * client is absent, so with `decides` the call waits until the gateway that has the volume open
   * answers or is replaced.
   */
  private async observe(volume: string, { decides = false } = {}) {
    const ask = (gateway: HolderCalls) => gateway.activity([volume], undefined);
    const answers = [...(await this.router().atEveryGateway(ask, gatewayLimitMs))];
    if (decides && answers.includes(undefined)) {
      const head = await findCurrentHead(this.context.tables, volume);
      if (head !== undefined) answers.push(await this.router().atHolder(head, ask));
    }
    const connections = answers
      .flatMap((answer) => answer?.traffic ?? [])
      .flatMap((traffic) => traffic.connections);
    const holding = await readHolding(this.context.tables, volume);
    const others = connections
      .filter(({ readOnly, isGuest }) => !readOnly && !isGuest)
      .map(({ attachment = '', address = '' }) => ({ attachment, address, isConnected: true }))
      .filter(({ attachment }) => !holding.holders.some((one) => one.attachment === attachment));
    return { seen: withConnections(holding, connections), connections, others };
  }
}

/** For a volume that has gone back in time: ends every hold, and fences `exports` too. */
export async function invalidateHolding(
  { tables }: Pick<EngineContext, 'tables'>,
  volume: string,
  exports: readonly { readonly id: string; readonly generation?: number | undefined }[] = [],
): Promise<void> {
  await changeHolding(tables, volume, (present) => {
    const { holders, fenced } = displaced(present, present.holders);
    const plain = exports.flatMap((one) => (one.generation === undefined ? one.id : []));
    const generations = exports.map(({ generation = 0 }) => generation);
    const generation = Math.max(present.generation, ...generations) + 1;
    // A client of the unix socket has ended with its machine.
    return { generation, holders, fenced: [...new Set([...fenced, ...plain])].filter(Boolean) };
  });
}

/** Precedes a forced takeover, which loses the writes that a `local` volume has not uploaded. */
export async function invalidateIfLocal(
  context: Pick<EngineContext, 'tables' | 'gateway'>,
  head: VolumeHead,
): Promise<void> {
  if (head.durability === 'local' && !['', noHolder, context.gateway].includes(head.gateway))
    await invalidateHolding(context, volumeIdOf(head));
}

export const withConnections = (
  holding: Holding,
  connections: readonly VolumeConnection[],
): VolumeHolding => ({
  ...holding,
  holders: holding.holders.map((one) => ({
    ...one,
    isConnected: isConnected(connections, one.attachment),
  })),
});

const isConnected = (connections: readonly VolumeConnection[], attachment: string): boolean =>
  connections.some((one) => !one.readOnly && (one.attachment ?? '') === attachment);

const isIdle = ({ attachment, generation }: Holder, seen: VolumeHolding): boolean =>
  seen.holders.some(
    (one) => one.attachment === attachment && one.generation === generation && !one.isConnected,
  );

function mayDisplace(holder: Holder, force: TakeRequest['force'], seen: VolumeHolding): boolean {
  if (holder.kind === 'server') return false;
  return force === true || ((force === 'idle' || holder.hasHungUp) && isIdle(holder, seen));
}

function writerOf(holder: VolumeHolding['holders'][number]): VolumeWriter {
  const { attachment, host: address, isConnected, hasHungUp } = holder;
  return { attachment, address, isConnected, hasHungUp };
}

function notHeldBy(volumeId: string, attachment: string): Failure {
  const message = `Volume ${volumeId} is not held by ${attachment}, so a guest there has an outdated view of it. Stop that guest instead of migrating it`;
  return new Failure('conflict', 'volume-held', message);
}

function heldBy(
  volumeId: string,
  { attachment, host, kind }: Pick<Holder, 'attachment' | 'host' | 'kind'>,
): Failure {
  const holder = `${attachment || 'the local socket'}${host && host !== attachment ? ` on ${host}` : ''}`;
  const message =
    kind === 'server'
      ? `Volume ${volumeId} is held by a server (attachment ${attachment}). Stop the server, or detach the volume from it`
      : `Volume ${volumeId} is held by ${holder}. Stop or unmount it there. If that host has failed, take the volume by force, or delete its export`;
  return new Failure('conflict', 'volume-held', message);
}

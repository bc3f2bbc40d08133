/**
 * The targets that have sessions at this gateway:
 *   1. The first login opens a channel to the volume, which all sessions of the target share. Its
 *      first write supersedes the channels at other members (`../volumes/holder/sessions.ts`).
 *   2. The channel ends with the last session. That gives the volume back if every host logged out.
 *   3. The sessions end with the channel, so that initiators log in again and resend.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Clock, Failure, KeyedLocks, Shares } from '#common';
import type { NbdServer } from '../nbd/server.ts';
import type { Connection } from './connection.ts';
import type { Admission } from './login.ts';
import { LogicalUnit } from './scsi/logical-unit.ts';
import { sense } from './scsi/sense.ts';
import { Session } from './session.ts';
import { namesOf, type TargetSource } from './target-rows.ts';
import { VolumeChannel } from './volume-channel.ts';

export interface OpenTargetsParts extends Pick<NbdServer, 'accept'> {
  readonly clock: Clock;
}

type NormalAdmission = Admission & { readonly source: TargetSource };

interface OpenTarget {
  readonly source: TargetSource;
  readonly channel: VolumeChannel;
  readonly sessions: Set<Session>;
  /** The initiators whose latest session to end had no logout. They may still cache data. */
  readonly hungUp: Set<string>;
}

/** `hungUp` no longer changes at this size, so its channel ends with a hang-up. */
const hungUpMax = 1024;

export class OpenTargets {
  private readonly parts: OpenTargetsParts;
  /** The open targets, by `TargetSource.key`. */
  private readonly open = new Map<string, OpenTarget>();
  /**
   * The units, by serial number for the targets that may write a volume together, and otherwise by
   * key.
   */
  private readonly units = new Map<string, LogicalUnit>();
  private readonly locks = new KeyedLocks();
  private readonly shares: Shares;
  private isStopping = false;

  constructor(parts: OpenTargetsParts, sessionsMax: number) {
    this.parts = parts;
    this.shares = new Shares(sessionsMax);
  }

  get keys(): string[] {
    return [...this.open.keys()];
  }

  async admit(connection: Connection, admission: NormalAdmission): Promise<void> {
    const { source, nexus } = admission;
    const { key, exportName } = source;
    connection.ended.throwIfAborted();
    if (!this.shares.tryTake(key)) {
      const message = 'The iSCSI target has too many sessions. Log an initiator out first';
      throw new Failure('busy', 'too-many-connections', message);
    }
    connection.ended.addEventListener('abort', () => this.shares.release(key));
    await this.locks.within(key, async () => {
      connection.ended.throwIfAborted();
      this.follow(key, source);
      // Session reinstatement (RFC 7143, section 6.3.5).
      for (const old of this.open.get(key)?.sessions ?? []) if (old.nexus === nexus) old.close();
      const request = { accept: this.parts.accept, exportName, address: connection.address };
      const target = this.open.get(key) ?? this.add(source, await VolumeChannel.open(request));
      if (!connection.ended.aborted) this.begin(target, connection, admission);
      else if (target.sessions.size === 0) this.close(target);
    });
  }

  /** Applies the present state of a target's attachment, which is undefined after its deletion. */
  follow(key: string, source: TargetSource | undefined): void {
    const target = this.open.get(key);
    if (target === undefined) return;
    const { channel, sessions } = target;
    const isSame = isDeepStrictEqual(
      { ...source, sizeBytes: 0 },
      { ...target.source, sizeBytes: 0 },
    );
    if (source === undefined || !isSame || !channel.isOpen) this.close(target);
    else if (!channel.readOnly && source.sizeBytes > channel.sizeBytes) {
      channel.sizeBytes = source.sizeBytes;
      for (const session of sessions) session.notify(sense.capacityChanged);
    }
  }

  /** Leaves the channels to the NBD server, whose shutdown keeps the initiators' holds. */
  stop(): void {
    this.isStopping = true;
  }

  private add(source: TargetSource, channel: VolumeChannel): OpenTarget {
    const target = { source, channel, sessions: new Set<Session>(), hungUp: new Set<string>() };
    this.open.set(source.key, target);
    void channel.ended.then(() => this.close(target));
    return target;
  }

  private begin(target: OpenTarget, connection: Connection, admission: NormalAdmission): void {
    const { channel: device, sessions, source, hungUp } = target;
    const { serial, key } = source;
    const unitKey = source.isShared && !source.readOnly ? serial : key;
    const unit = this.units.getOrInsertComputed(unitKey, () => new LogicalUnit(serial));
    const { clock } = this.parts;
    const { iqn } = namesOf(key);
    const session = new Session({ ...admission, connection, device, unit, iqn, clock });
    for (const older of sessions) older.liveness.challenge();
    sessions.add(session);
    unit.join(session);
    connection.ended.addEventListener('abort', () => {
      sessions.delete(session);
      unit.leave(session);
      if (unit.initiators.size === 0) this.units.delete(unitKey);
      if (hungUp.size < hungUpMax)
        hungUp[session.hasLoggedOut ? 'delete' : 'add'](admission.initiator);
      if (sessions.size === 0) this.close(target, hungUp.size === 0);
    });
    admission.confirm();
    connection.serveWith((pdu) => session.receive(pdu));
  }

  private close(target: OpenTarget, hasLoggedOut = false): void {
    const { source, channel, sessions } = target;
    if (this.open.get(source.key) !== target) return;
    this.open.delete(source.key);
    for (const session of sessions) session.close();
    if (hasLoggedOut) channel.disconnect();
    else if (!this.isStopping) channel.close();
  }
}

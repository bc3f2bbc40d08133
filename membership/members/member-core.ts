/** What a member has before any role opens: its record, the connections to the others, and the heartbeats that keep record and identity current. */
import * as fs from 'node:fs';
import { Failure, type Logger, systemClock } from '#common';
import type { MembershipContext } from '../context.ts';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import { findMemberId } from '../folder/member-id.ts';
import type { Membership } from '../membership.ts';
import {
  type ClusterRecord,
  loadRecord,
  type MemberEntry,
  saveRecord,
  votersOf,
  wasRemoved,
} from '../record/cluster-record.ts';
import {
  isNewer,
  isQuorum,
  type RecordCalls,
  ReplicatedRecord,
} from '../record/replicated-record.ts';
import { abilities, version } from '../version.ts';
import { inTime, type MemberIdentity, openIdentity } from './identity/open-identity.ts';
import { Listeners } from './listeners.ts';
import type { CheckSettings } from './member-parts.ts';
import type { MemberCertificate } from './mesh/member-tls.ts';
import { Mesh, memberOf } from './mesh/mesh.ts';
import type { Heartbeat } from './mesh/peer.ts';
import { type FileEdit, SharedFiles, withEdits } from './shared-files.ts';

export interface CoreParts {
  readonly folder: DataFolder;
  readonly context: MembershipContext;
  readonly membership: Membership;
  readonly certificate: MemberCertificate;
  readonly checkSettings: CheckSettings;
  identityChanged(): Promise<void>;
}

export const removedText =
  'This machine was removed from its cluster. To use it again, stop it, empty its data folder and devices, and run `pileus join`';

const removedMark = (folder: DataFolder) => folder.path('ring', 'removed');

/** This machine's entry in the record on its disk. */
export function loadOwnEntry(folder: DataFolder): MemberEntry {
  const id = findMemberId(folder);
  const entry = loadRecord(folder).committed.value.members.find((one) => one.id === id);
  if (entry !== undefined && !fs.existsSync(removedMark(folder))) return entry;
  throw new Failure('conflict', 'member-removed', removedText);
}

/** Before a start reads any key: one that is missing comes from the record, and is not generated again. */
export function prepareMember(
  folder: DataFolder,
  log: Logger,
  checkSettings: CheckSettings,
): MemberEntry {
  const entry = loadOwnEntry(folder);
  new SharedFiles(folder, log, checkSettings).scan(loadRecord(folder).committed.value.files, {
    isController: false,
  });
  return entry;
}

export class MemberCore {
  readonly folder: DataFolder;
  readonly context: MembershipContext;
  readonly membership: Membership;
  readonly record: ReplicatedRecord<ClusterRecord>;
  readonly mesh: Mesh;
  readonly files: SharedFiles;
  readonly identity: MemberIdentity;
  /** Of the record and the leadership. */
  readonly changes: Listeners;
  readonly closing = new AbortController();
  certificate: MemberCertificate;
  /** Members whose last heartbeat showed an older record, and that were not sent this one. */
  private readonly behind = new Set<string>();
  private wasExpelled = false;

  constructor(parts: CoreParts) {
    const { folder, context } = parts;
    const { log, settings } = context;
    const self = memberOf(loadOwnEntry(folder));
    this.folder = folder;
    this.context = context;
    this.membership = parts.membership;
    this.certificate = parts.certificate;
    this.files = new SharedFiles(folder, log, parts.checkSettings);
    this.changes = new Listeners(log);
    this.mesh = new Mesh({
      self,
      log,
      clock: systemClock,
      timeoutMs: settings.cloud.memberTimeoutMs,
      secureContext: () => this.certificate.secureContext,
      wasRemoved: (id) => wasRemoved(this.record.value, id),
      answer: (asker) => this.answer(asker),
      heard: (member, heartbeat, sentMs) => this.heard(member, heartbeat, sentMs),
    });
    this.record = new ReplicatedRecord<ClusterRecord>({
      self: self.name,
      state: loadRecord(folder),
      votersOf,
      membersOf: ({ members }) => members.map(({ name }) => name),
      peer: (name) => this.mesh.of(name, 'record'),
      catchUp: (member) => inTime(this.identity.replica.catchUpWith(member)),
      save: async (state) => {
        // The files first: after a crash in between, the record is learned again.
        await this.files.apply(this.record.value.files, state.committed.value.files);
        await saveRecord(folder, state);
      },
      changed: () => {
        this.mesh.update(this.record.value.members);
        this.changes.notify();
      },
    });
    const { mesh, record } = this;
    this.identity = openIdentity({ folder, mesh, record, log, changed: parts.identityChanged });
    mesh.offer<RecordCalls<ClusterRecord>>('record', record.calls);
    mesh.update(record.value.members);
  }

  /** Undefined once this machine was removed. */
  get entry(): MemberEntry | undefined {
    if (this.wasExpelled) return undefined;
    return this.record.value.members.find(({ id }) => id === this.mesh.self.id);
  }

  /** The controller, if it leads and is reachable. */
  get controller(): string | undefined {
    const { controller } = this.record.state.committed;
    const leads = this.record.isLeading || this.mesh.others.get(controller)?.last?.isLeading;
    return leads === true ? controller : undefined;
  }

  hasQuorum(): boolean {
    return isQuorum(this.record.state.accepted, (name) => this.mesh.isReachable(name));
  }

  isServing(): boolean {
    return (
      !this.closing.signal.aborted &&
      this.entry !== undefined &&
      this.identity.replica.isCurrent() &&
      isQuorum(this.record.state.accepted, (name) => !this.membership.isDisconnected(name))
    );
  }

  /** On the controller: commits a change, together with the shared files as they are now. */
  commit(change: (record: ClusterRecord) => ClusterRecord = (same) => same): Promise<void> {
    return this.record.update((record) =>
      change(withEdits(record, this.files.scan(record.files, { isController: true }))),
    );
  }

  /** On any other member: restores the shared files that it may not change, and returns its edits. */
  scanFiles(): Promise<FileEdit[]> {
    const { record, files } = this;
    return record.betweenSaves(async () => files.scan(record.value.files, { isController: false }));
  }

  /** False if `isDone` does not hold within `limitMs`, or the member closes first. */
  async waitUntil(isDone: () => boolean | Promise<boolean>, limitMs: number): Promise<boolean> {
    const endMs = systemClock.monotonicMs() + limitMs;
    while (!(await isDone())) {
      if (systemClock.monotonicMs() >= endMs || this.closing.signal.aborted) return false;
      await systemClock.sleep(100);
    }
    return true;
  }

  private answer(asker: string | undefined): Heartbeat {
    const { term, serial } = this.record.state.committed;
    const { value: _value, ...accepted } = this.record.state.accepted;
    return {
      accepted,
      isMember: asker !== undefined,
      record: { term, serial },
      identity: this.identity.replica.answer(asker),
      epoch: this.membership.map.epoch,
      isLeading: this.record.isLeading,
      version,
      abilities,
    };
  }

  private heard(member: string, heartbeat: Heartbeat, sentMs: number): void {
    const { committed } = this.record.state;
    // Otherwise every member would send the whole record to each one that is a moment behind.
    const teaches =
      this.record.isLeading || this.controller === undefined || this.behind.has(member);
    const isBehind = isNewer(committed, heartbeat.record);
    if (isBehind && !teaches) this.behind.add(member);
    else this.behind.delete(member);
    if (isBehind && teaches)
      void this.mesh.of<RecordCalls<ClusterRecord>>(member, 'record').learn(committed);
    if (heartbeat.isMember) void this.identity.replica.heard(member, heartbeat, sentMs);
    else if (isNewer(heartbeat.record, committed) && !this.wasExpelled) this.expel();
  }

  private expel(): void {
    this.wasExpelled = true;
    this.context.log.error(removedText);
    this.record.resign();
    this.mesh.close();
    try {
      writePrivate(removedMark(this.folder), '');
    } catch (err) {
      this.context.log.error({ err }, 'cannot mark the data folder as removed');
    }
  }
}

/** A member's data folder in memory. It outlasts the process, and its writes take virtual time. */
import { type Clock, type Random, silentLogger } from '#common';
import { type ClusterMap, decodeMap } from '#membership/cluster-map';
import type { RingChangeStore } from '#membership/folder/change-file';
import { FileReplica } from '#membership/members/file-replica';
import type { CopyVersion } from '#membership/members/identity/identity-replica';
import type { MemberStore } from '#membership/members/member-store';
import { type ClusterRecord, withAddress } from '#membership/record/cluster-record';
import type { RecordState } from '#membership/record/replicated-record';
import { firstGuardState } from '#membership/witness/guard-store';

/** Most writes are quick. Calls arrive while one is running. */
const writeMsMax = 200;

export class MemberDisk {
  readonly id: string;
  /** The IDs that the machine's devices got when it joined. */
  readonly devices: readonly number[];
  record: RecordState<ClusterRecord>;
  map: ClusterMap;
  identityVersion: CopyVersion = { term: 0, serial: 0, count: 0 };
  /** The copy of identity is reduced to the number of revocations in it. */
  revocations = 0;
  isRemoved = false;
  positions = firstGuardState;
  /** As given to `up --host`. */
  host: string | undefined;
  private readonly files: Map<string, string>;
  private readonly random: Random;

  constructor(id: string, record: RecordState<ClusterRecord>, random: Random) {
    this.id = id;
    this.record = record;
    this.random = random;
    const self = record.committed.value.members.find((member) => member.id === id);
    this.devices = self?.devices.map((device) => device.id) ?? [];
    this.map = decodeMap(record.committed.value.map, 'the record');
    this.files = new Map(Object.entries(record.committed.value.files));
  }

  /** The change is lost if the process dies first. */
  async write(clock: Clock, change: () => unknown): Promise<void> {
    await clock.sleep(writeMsMax * this.random.unit() ** 8);
    change();
  }

  /** The result restores it, while no process runs. */
  snapshot(): () => void {
    const { files, ...state } = this;
    const contents = [...files];
    return () => {
      Object.assign(this, state);
      files.clear();
      for (const [path, content] of contents) files.set(path, content);
    };
  }

  readJson<T>(path: string): T | undefined {
    const content = this.files.get(path);
    return content && JSON.parse(Buffer.from(content, 'base64').toString());
  }

  writeJson(path: string, value: unknown): void {
    this.files.set(path, Buffer.from(JSON.stringify(value)).toString('base64'));
  }

  get ringChange(): RingChangeStore {
    const path = 'ring/change.json';
    return { load: () => this.readJson(path), save: (change) => this.writeJson(path, change) };
  }

  /** Undefined once the machine has learned of its removal. */
  open(clock: Clock): MemberStore | undefined {
    const self = this.record.committed.value.members.find(({ id }) => id === this.id);
    if (self === undefined || this.isRemoved) return undefined;
    const update = (change: Partial<MemberDisk>) =>
      this.write(clock, () => Object.assign(this, change));
    const empty = Buffer.alloc(0);
    return {
      self: withAddress(self, { ...self, host: this.host ?? self.host }),
      files: this.openFiles(clock),
      loadRecord: () => this.record,
      saveRecord: (record) => update({ record }),
      markRemoved: () => {
        this.isRemoved = true;
      },
      identity: {
        loadVersion: () => this.identityVersion,
        saveVersion: (identityVersion) => update({ identityVersion }),
        file: {
          findEnd: async () => undefined,
          read: async () => ({ header: empty, records: empty, from: this.revocations }),
          write: ({ from }) => update({ revocations: from }),
        },
      },
    };
  }

  private openFiles(clock: Clock): FileReplica {
    const { files } = this;
    return new FileReplica(
      {
        list: () => [...files.keys()],
        read: (path) => files.get(path),
        write: (path, content) =>
          content === undefined ? files.delete(path) : files.set(path, content),
        save: (path, content) => this.write(clock, () => files.set(path, content)),
        repair: () => false,
        findError: () => undefined,
      },
      silentLogger,
    );
  }
}

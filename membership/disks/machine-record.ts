/**
 * A single machine has no cluster record. It copies one without members to its data disks, so that
 * they hold its keys and settings (docs/formats/record-copy.md).
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { systemCodeOf } from '#common';
import { encodeMap } from '../cluster-map.ts';
import { findCluster } from '../folder/cluster-file.ts';
import { isKeyExported } from '../folder/data-disk-markers.ts';
import { type DataFolder, entriesOf } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { readDevicesInUse } from '../folder/devices-in-use.ts';
import { expiryHoldFile, restoredCopyFile } from '../folder/restore-marker.ts';
import type { Membership } from '../membership.ts';
import type { ClusterRecord } from '../record/cluster-record.ts';
import { hasDataDisks } from './data-disks.ts';
import { RecordCopies, type RecordCopiesParts, type RecordCopy } from './record-copies.ts';

export interface MachineRecordParts extends RecordCopiesParts {
  readonly membership: Pick<Membership, 'map' | 'local' | 'isMember'>;
  /** The serial number of the newest copy on the disks. */
  readonly serial: number;
}

const Machine = Type.Object({
  host: Type.String(),
  portBase: Type.Integer(),
  firstFormatVersion: Type.Optional(Type.Integer()),
});

const copiedFiles =
  /^((?!clouds\.)[^/]+\.yaml|(secrets|monitors)\/.+(?<!\.new)|ring\/(change\.json|joining\.json|next-device))$/;

/** A restored cloud must not lose its restraints with its system disk. */
const holds = [restoredCopyFile, expiryHoldFile];

export function machineOf({ values }: ClusterRecord) {
  return Value.Check(Machine, values.machine) ? values.machine : undefined;
}

export class MachineRecord {
  private readonly parts: MachineRecordParts;
  private readonly copies: RecordCopies;
  private serial: number;
  private copied = '';
  private files: CopiedFiles = {};
  private isCopied = false;

  constructor(parts: MachineRecordParts) {
    this.parts = parts;
    this.copies = new RecordCopies(parts);
    this.serial = parts.serial;
  }

  /** Touches no data disk unless something has changed. */
  async update(): Promise<void> {
    const { folder, membership } = this.parts;
    const isDue = !membership.isMember && hasDataDisks(folder);
    const copy = isDue ? this.present() : undefined;
    const inUse = isDue ? readDevicesInUse(folder) : new Map<string, string>();
    const marks = [...membership.local.keys()].flatMap((id) => {
      const mark = inUse.get(deviceName(id));
      return mark === undefined ? [] : [[id, mark] as const];
    });
    this.isCopied = copy !== undefined && (await this.copies.write(copy, new Map(marks))) > 1;
  }

  /** Undefined unless several devices have a current copy. */
  report(): { readonly isKeyExported: boolean } | undefined {
    return this.isCopied ? { isKeyExported: isKeyExported(this.parts.folder) } : undefined;
  }

  private present(): RecordCopy | undefined {
    const { folder, membership } = this.parts;
    const cluster = findCluster(folder);
    const files = cluster && readCopiedFiles(folder, this.files);
    if (cluster === undefined || files === undefined) return undefined;
    this.files = files;
    const { host, portBase, firstFormatVersion, only = 'all' } = cluster;
    const value = {
      members: [],
      removed: [],
      map: encodeMap(membership.map),
      files,
      values: { machine: { host, portBase, firstFormatVersion } },
    };
    const text = JSON.stringify([only, value]);
    if (text !== this.copied) this.serial++;
    this.copied = text;
    // The first term of a cluster is 1, so its record supersedes this one.
    const promised = { term: 0, controller: '' };
    const entry = { ...promised, serial: this.serial, voters: [], formerVoters: [], value };
    return { only, state: { promised, accepted: entry, committed: entry } };
  }
}

type CopiedFiles = Readonly<Record<string, string>>;

/**
 * A file of another user stays as it was `before`. Undefined without the master key: a folder that
 * is being lost must not replace the good copy.
 */
export function readCopiedFiles(folder: DataFolder, before: CopiedFiles): CopiedFiles | undefined {
  const { files } = folder;
  const names = ['', 'secrets/', 'monitors/', 'ring/']
    .flatMap((prefix) => entriesOf(files, folder.path(prefix)).map((name) => `${prefix}${name}`))
    .filter((name) => copiedFiles.test(name) || holds.includes(name));
  const read = (name: string) => {
    const path = folder.path(name);
    try {
      return files.statSync(path).isFile() ? files.readFileSync(path, 'base64') : undefined;
    } catch (error) {
      if (systemCodeOf(error) === 'EACCES') return before[name];
      if (systemCodeOf(error) === 'ENOENT') return undefined;
      throw error;
    }
  };
  const copied = Object.fromEntries(
    names.flatMap((name) => {
      const content = read(name);
      return content === undefined ? [] : [[name, content]];
    }),
  );
  return 'secrets/salt' in copied ? copied : undefined;
}

/** Applies the cluster record's shared files locally, and finds local edits to distribute. */
import { X509Certificate } from 'node:crypto';
import { Failure, type Logger } from '#common';
import type { ClusterRecord } from '../record/cluster-record.ts';
import { decodeRotation, rotationFile } from '../tls/rotation-file.ts';
import { sharedDocuments, sharedKeys } from './shared-paths.ts';

type Files = ClusterRecord['files'];

/** Contents are base64; undefined stands for no file. */
export interface FileEdit {
  readonly path: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** Only the controller writes these. */
const controllerFiles =
  /^(ring\/(change\.json|joining\.json|invitations\.json|next-device)|secrets\/ca-rotation\.json)$/;
const documentBytesMax = 1024 * 1024;
const filesMax = 10_000;

const matches = (patterns: readonly RegExp[], path: string) =>
  patterns.some((pattern) => pattern.test(path));
const isShared = (path: string) =>
  matches([controllerFiles, ...sharedKeys, ...sharedDocuments], path) &&
  !/\.(new|conflict)$/.test(path);

/** A member's copies of the shared files. Contents are base64, and undefined stands for no file. */
export interface LocalFiles {
  list(): string[];
  read(path: string): string | undefined;
  /** Blocks until it is durable. */
  write(path: string, content: string | undefined): void;
  save(path: string, content: string): Promise<void>;
  /** Returns true if the file was corrupt, and has been restored from its backup copy. */
  repair(path: string): boolean;
  findError(path: string): string | undefined;
}

export class FileReplica {
  /** Why local edits were not distributed. */
  refusals: readonly string[] = [];
  private readonly local: LocalFiles;
  private readonly log: Logger;
  /** Edits that this member proposed. The file may change again before they are committed. */
  private readonly proposed = new Map<string, string | undefined>();

  constructor(local: LocalFiles, log: Logger) {
    this.local = local;
    this.log = log;
  }

  /** Writes the difference of two records. A local edit that loses becomes `NAME.conflict`. */
  async apply(before: Files, after: Files): Promise<void> {
    // Sorted, so that a certificate in `secrets/` is there before the settings that need it.
    for (const path of Object.keys({ ...before, ...after }).sort()) {
      if (before[path] === after[path] || !isShared(path)) continue;
      const isOwn = this.proposed.has(path) && this.proposed.get(path) === after[path];
      this.proposed.delete(path);
      const local = this.local.read(path);
      if (isOwn || local === after[path]) continue;
      if (local !== before[path]) this.setAside(path, local);
      const content = after[path];
      if (content === undefined) this.local.write(path, content);
      else await this.local.save(path, content);
    }
  }

  /** Returns the edits to propose, and restores the files that this member may not change. */
  scan(files: Files, { isController }: { readonly isController: boolean }): FileEdit[] {
    const edits: FileEdit[] = [];
    const refusals: string[] = [];
    for (const path of new Set([...Object.keys(files), ...this.local.list()].filter(isShared))) {
      const edit = { path, before: files[path], after: this.local.read(path) };
      if (edit.before === edit.after) continue;
      // Corruption is not an edit.
      if (this.local.repair(path)) continue;
      if (!isAllowed(edit, isController) && !(isController && isNewCa(edit, files))) {
        this.setAside(path, edit.after);
        this.local.write(path, edit.before);
        continue;
      }
      const refusal = this.refusalOf(edit);
      if (refusal === undefined) edits.push(edit);
      else refusals.push(`${path} is not distributed to the other members: ${refusal}`);
    }
    for (const { path, after } of edits) this.proposed.set(path, after);
    this.refusals = refusals;
    return edits;
  }

  /** A broken file would keep every member from starting. */
  private refusalOf({ path, after }: FileEdit): string | undefined {
    if (after === undefined || controllerFiles.test(path)) return undefined;
    if (Buffer.byteLength(after, 'base64') > documentBytesMax) return 'it is larger than 1 MiB';
    return this.local.findError(path);
  }

  private setAside(path: string, content: string | undefined): void {
    if (content === undefined || controllerFiles.test(path)) return;
    this.local.write(`${path}.conflict`, content);
    this.log.warn(`${path} was replaced by the cluster's; the local one is ${path}.conflict`);
  }
}

function isAllowed({ path, before, after }: FileEdit, isController: boolean): boolean {
  if (controllerFiles.test(path)) return isController;
  if (matches(sharedKeys, path)) return before === undefined;
  if (path === 'secrets/authority.pem' && before !== undefined) return isRenewal(before, after);
  return after !== undefined || !path.startsWith('secrets/');
}

/** The last step of a rotation stores the CA that the record already names. */
function isNewCa({ path, after }: FileEdit, files: Files): boolean {
  const stored = files[`secrets/${rotationFile}`];
  if (stored === undefined || after === undefined) return false;
  const text = (content: string) => Buffer.from(content, 'base64').toString();
  const { phase, authorities } = decodeRotation(text(stored), 'The rotation in ring/record');
  const [ca] = phase === 'drop' ? authorities : [];
  if (path === 'secrets/authority.key') return text(after) === ca?.key;
  return path === 'secrets/authority.pem' && text(after) === ca?.certificate;
}

function isRenewal(before: string, after = ''): boolean {
  const parse = (content: string) => new X509Certificate(Buffer.from(content, 'base64'));
  try {
    const [old, renewed] = [parse(before), parse(after)];
    return renewed.ca && renewed.verify(old.publicKey);
  } catch {
    // The file is not a certificate.
    return false;
  }
}

/** Drops edits whose base is outdated. Returns the same record if nothing changes. */
export function withEdits(record: ClusterRecord, edits: readonly FileEdit[]): ClusterRecord {
  const current = edits.filter(({ path, before }) => record.files[path] === before);
  if (current.length === 0) return record;
  const files = { ...record.files };
  for (const { path, after } of current) {
    if (after === undefined) delete files[path];
    else files[path] = after;
  }
  if (Object.keys(files).length <= filesMax) return { ...record, files };
  const message = `Members share at most ${filesMax} files. Remove some from monitors/`;
  throw new Failure('invalid', 'too-many-files', message);
}

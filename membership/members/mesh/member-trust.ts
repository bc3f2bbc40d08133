/**
 * A member's part in a rotation of the CA, and the revocation of removed members' certificates.
 * Members sign their own certificates, so each lists its certificates in the cluster record.
 */
import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#common';
import { lastingFingerprint } from '#wire';
import { type DataFolder, writePrivate } from '../../folder/data-folder.ts';
import type { RotatedMachine } from '../../tls/ca-rotation.ts';
import { findPair, readRevoked, revokedFile } from '../../tls/certificates.ts';
import { findRotation, stepOf } from '../../tls/rotation-file.ts';
import type { MemberCore } from '../member-core.ts';
import type { SharedState } from '../member-interfaces.ts';

interface TrustCalls {
  follow(step: number): Promise<void>;
}

export interface MemberTrustParts {
  readonly core: MemberCore;
  readonly shared: SharedState;
  readonly folder: DataFolder;
  /** Loads the certificates again, in all threads. */
  reload(): Promise<void>;
}

const ownFiles = ['member', 'controller', 'nbd', 'public'];
const keyOf = (id: string) => `certificates.${id}`;

export class MemberTrust {
  private readonly parts: MemberTrustParts;
  private loaded: readonly string[];

  constructor(parts: MemberTrustParts) {
    const { core, folder, reload } = parts;
    this.parts = parts;
    this.loaded = readRevoked(folder.path('secrets'), folder.files);
    core.mesh.offer<TrustCalls>('ca', {
      follow: async (step) => {
        if (stepOf(findRotation(folder)) >= step) return reload();
        const message = 'It has not received the newest cluster record. Check `pileus status`';
        throw new Failure('busy', 'member-unreachable', message);
      },
    });
  }

  /** All members, with this member last. */
  machines(): RotatedMachine[] {
    const { mesh } = this.parts.core;
    const others = mesh.list().filter(({ name }) => name !== mesh.self.name);
    return [...others, mesh.self].map(({ name }) => ({
      name,
      follow: (step) => mesh.of<TrustCalls>(name, 'ca').follow(step),
    }));
  }

  /** Refuses the certificates that former members have listed. */
  async revokeFormer(): Promise<void> {
    const { core, folder, reload } = this.parts;
    const others = (core.record.value.former ?? []).filter(({ id }) => id !== core.mesh.self.id);
    const revoked = others.flatMap(({ id }) => this.listedBy(id));
    if (isDeepStrictEqual(revoked, this.loaded)) return;
    writePrivate(folder.files, folder.path('secrets', revokedFile), revoked.join('\n'));
    await reload();
    this.loaded = revoked;
  }

  async listOwn(): Promise<void> {
    const { core, folder, shared } = this.parts;
    if (core.controller === undefined || core.entry === undefined) return;
    const { id } = core.mesh.self;
    const listed = this.listedBy(id);
    const own = ownFiles.flatMap((file) => findPair(folder, file)?.certificate ?? []);
    const all = new Set([...listed, ...own.map((one) => lastingFingerprint(one))]);
    if (all.size > listed.length) await shared.set(keyOf(id), [...all]);
  }

  private listedBy(id: string): string[] {
    const value = this.parts.shared.get(keyOf(id));
    return Array.isArray(value) ? value.map(String) : [];
  }
}

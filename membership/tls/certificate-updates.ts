/**
 * How the controller changes the CAs and the certificate of a storage node or compute host. Any
 * machine of the cluster could pose as the controller, so an update is signed with a CA's key.
 */

import { createHash, sign, verify } from 'node:crypto';
import { join } from 'node:path';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, systemFiles } from '#common';
import {
  type CallHandler,
  type CertificateAndKey,
  certificatesIn,
  replaceCertificate,
  type TlsIdentity,
} from '#wire';
import { writeIfChanged, writePrivate } from '../folder/data-folder.ts';
import { isIssuedBy, isRenewalDue, revokedFile, type SigningContext } from './certificates.ts';

const NodeState = Type.Object({
  authority: Type.String(),
  certificate: Type.String(),
  revoked: Type.Array(Type.String()),
});
type NodeState = Static<typeof NodeState>;

const Update = Type.Object({
  ...NodeState.properties,
  /** The digest of the state that the update replaces, so that the update cannot be replayed. */
  base: Type.String(),
  key: Type.Optional(Type.String()),
});
const SignedUpdate = Type.Object({ text: Type.String(), signatures: Type.Array(Type.String()) });

export type NodeCall = (
  call: 'certificate-state' | 'certificate-update',
  args: object,
) => Promise<unknown>;

export interface ClusterTrust {
  /** The first CA signs. */
  readonly authorities: readonly [CertificateAndKey, ...CertificateAndKey[]];
  readonly authority: string;
  readonly revoked: readonly string[];
}

const digestOf = ({ authority, certificate, revoked = [] }: Omit<TlsIdentity, 'key'>): string =>
  createHash('sha256')
    .update(JSON.stringify([authority, certificate, revoked]))
    .digest('hex');

/** Runs on the controller. Resolves when all threads of the machine use `trust`. */
export async function updateNode(
  call: NodeCall,
  { authorities, authority, revoked }: ClusterTrust,
  { clock, random }: SigningContext,
): Promise<void> {
  const state = Value.Parse(NodeState, await call('certificate-state', {}));
  const [signer] = authorities;
  const isCurrent =
    isIssuedBy(state.certificate, signer) && !isRenewalDue(state.certificate, clock);
  const own = isCurrent
    ? { certificate: state.certificate }
    : await replaceCertificate(state.certificate, { authority: signer, clock, random });
  const text = JSON.stringify({ base: digestOf(state), authority, revoked, ...own });
  const signatures = authorities.map(({ key }) =>
    sign('sha256', Buffer.from(text), key).toString('base64'),
  );
  await call('certificate-update', { text, signatures });
}

export interface UpdatedNode {
  readonly secrets: string;
  readonly name: string;
  readonly tls: TlsIdentity;
  /** Loads the files into `tls`, in all threads. */
  reload(): Promise<void>;
}

/** The node's side. */
export function certificateCalls(node: UpdatedNode): Record<Parameters<NodeCall>[0], CallHandler> {
  const { secrets, name, tls } = node;
  return {
    'certificate-state': async (): Promise<NodeState> => ({
      authority: tls.authority,
      certificate: tls.certificate,
      revoked: [...(tls.revoked ?? [])],
    }),
    'certificate-update': async (args: unknown) => {
      const { text, signatures } = Value.Parse(SignedUpdate, args);
      const isSigned = certificatesIn(tls.authority).some(({ publicKey }) =>
        signatures.some((one) =>
          verify('sha256', Buffer.from(text), publicKey, Buffer.from(one, 'base64')),
        ),
      );
      const update = isSigned ? Value.Parse(Update, JSON.parse(text)) : undefined;
      if (update?.base !== digestOf(tls)) {
        const message = `The certificate update for ${name} is outdated or not signed by a CA that it trusts. See \`pileus ca show\``;
        throw new Failure('denied', 'bad-certificate', message);
      }
      writeIfChanged(systemFiles, join(secrets, 'authority.pem'), update.authority);
      writeIfChanged(systemFiles, join(secrets, revokedFile), update.revoked.join('\n'));
      if (update.key !== undefined) {
        // `readNodeCertificate` uses this copy after a crash between the other two files.
        writePrivate(systemFiles, join(secrets, `${name}.next.pem`), update.certificate);
        writePrivate(systemFiles, join(secrets, `${name}.key`), update.key);
        writePrivate(systemFiles, join(secrets, `${name}.pem`), update.certificate);
      }
      await node.reload();
      return {};
    },
  };
}

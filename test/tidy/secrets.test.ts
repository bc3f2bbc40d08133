/** Every file that checks a presented secret is listed, so that a new kind gets a holder. */
import { expect, test } from 'vitest';
import type { CredentialKind } from '#common/credentials';
import { sources } from './sources.ts';

/** The kinds of record that govern the file's secrets, or why they are no derived credentials. */
const checkers: Record<string, readonly CredentialKind[] | { readonly why: string }> = {
  'block-gateway/iscsi/login.ts': ['export'],
  'block-gateway/volumes/attachments.ts': ['export'],
  'cloud/orchestration/signals/caller.ts': { why: "a signal acts with its stack's delegation" },
  'compute-hooks/metadata/service.ts': { why: 'between parts of the cloud' },
  'core/identity/authenticate/authenticator.ts': { why: "a user's own login" },
  'core/identity/authenticate/totp.ts': { why: "a user's own login" },
  'core/identity/passwords.ts': ['application-credential'],
  'core/volume/resources/transfers.ts': ['transfer-offer'],
  'membership/members/identity/login-cache.ts': { why: "a user's own login" },
  'membership/members/joining/peer-secret.ts': { why: 'between parts of the cloud' },
  'objects/encryption/object-encryption.ts': { why: "a customer's key grants no access" },
  'proxy/s3/body/chunk-signature.ts': ['s3-key', 'iam-key'],
  'proxy/sftp/log-in.ts': ['s3-key', 'iam-key'],
  'proxy/swift/access/signatures.ts': ['temporary-url-key'],
  'proxy/swift/containers/sync-realms.ts': { why: "it needs the operator's realm key too" },
  'server/data-plane/admin-listener.ts': { why: "the operator's token for metrics" },
  'wire/socket/proof.ts': { why: 'between parts of the cloud' },
};

test('each secret that is compared has a credential record, or a reason', () => {
  const found = sources().filter(({ text, isTest }) => !isTest && text.includes('timingSafeEqual'));
  expect(found.map(({ path }) => path).sort()).toEqual(Object.keys(checkers).sort());
});

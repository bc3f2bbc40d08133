/** The part of identity for the data plane. It loads no database, HTTP or schema library. */

export { AtRestCipher } from './at-rest-cipher.ts';
export { type CopyEnd, type CopyPart, CopyTransfer } from './copy/copy-transfer.ts';
export {
  IdentityFollower,
  type ObjectIdentity,
} from './copy/identity-follower.ts';
export type { IdentitySource } from './identity.ts';
export { mayRequest } from './rules/access-rules.ts';
export type { Context } from './rules/context.ts';
export { parentOfToken } from './rules/parents.ts';

/** The stored record of a derived credential. Its scope is the place of the secret beside it. */
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/schema';

const optionalText = Type.Optional(Type.String());

/** A user, and the credential with which that user had logged in, unless it was a password. */
export const Parent = Type.Object({
  userId: Type.String(),
  /** The user needs a role in this project. Without it, the user only has to be enabled. */
  projectId: optionalText,
  applicationCredentialId: optionalText,
  accessKeyHash: optionalText,
  trustId: optionalText,
  federated: Type.Optional(
    Type.Object({
      idpId: Type.String(),
      protocolId: Type.String(),
      groupIds: Type.Array(Type.String()),
    }),
  ),
});
export type Parent = Static<typeof Parent>;

/** docs/formats/credential-record.md */
export const CredentialRecord = Type.Object({
  /** Absent if the project holds the credential. */
  parent: Type.Optional(Parent),
  /** The roles with which the parent created the credential. */
  roles: Type.Optional(Type.Array(Type.String())),
  createdAtMs: Type.Optional(Type.Number()),
  expiresAtMs: Type.Optional(Type.Number()),
  suspendedBy: Type.Optional(Type.Enum(['holder', 'administrator'])),
  /** The secret is known only to the cloud's own server of a share. */
  share: Type.Optional(Type.Object({})),
});
export type CredentialRecord = Static<typeof CredentialRecord>;

/** Absent text is a credential of an earlier release, which belongs to its project. */
export function parseRecord(text: string | null | undefined): CredentialRecord {
  if (text == null) return {};
  validator ??= Compile(CredentialRecord);
  return validator.Parse(JSON.parse(text));
}

let validator: { Parse(value: unknown): CredentialRecord } | undefined;

/** How a process identifies its program in a handshake. */
import { type Static, Type } from 'typebox';

/** Early releases omit the version. */
export const ProgramIdentity = Type.Object({
  version: Type.Optional(Type.String({ maxLength: 63 })),
});
export type ProgramIdentity = Static<typeof ProgramIdentity>;

/** How a process identifies its program in a handshake. */
import { type Static, Type } from 'typebox';

/** Early releases omit some fields. */
export const ProgramIdentity = Type.Object({
  version: Type.Optional(Type.String({ maxLength: 63 })),
  abilities: Type.Optional(Type.Array(Type.String({ maxLength: 63 }), { maxItems: 100 })),
});
export type ProgramIdentity = Static<typeof ProgramIdentity>;

/** The controller's first call on a host's session. Outside a cluster it is empty. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';

const Greeting = Type.Object({
  term: Type.Optional(Type.Integer({ minimum: 0 })),
  /** The cluster ports of the members. Each leads to the controller. */
  members: Type.Optional(Type.Array(Type.Object({ host: Type.String(), port: Type.Integer() }))),
  /** Sent only to a member, which has no settings file with these values. */
  identity: Type.Optional(
    Type.Object({ name: Type.String(), tag: Type.String(), tunnel: Type.String() }),
  ),
});
export type Greeting = Static<typeof Greeting>;

/** Refuses a controller whose term is older than `highestTerm`. */
export function readGreeting(value: unknown, highestTerm: number): Greeting {
  if (!Value.Check(Greeting, value))
    throw new Failure(
      'invalid',
      'bad-hello',
      'The greeting of the controller is malformed. Check that it runs a compatible version',
    );
  const { term = 0 } = value;
  if (term >= highestTerm) return value;
  throw new Failure(
    'denied',
    'stale-term',
    `This host follows the controller of term ${highestTerm}, and refuses term ${term}. See pileus status for the current controller`,
  );
}

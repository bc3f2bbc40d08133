/** What every fastify server of the program is created with. */
import { Failure } from '../failure.ts';

function refuse(): never {
  throw new Failure('bug', 'route-schema', 'A fastify route has a schema. Check it in the handler');
}

/** Handlers check their own input. Fastify's schema compilers would only slow down each start. */
export const withoutSchemas = {
  compilersFactory: { buildValidator: () => refuse, buildSerializer: () => refuse },
};

/** Finds a call of the control socket by its name. */
import { Failure } from '#common';
import type { ControlHandler } from './protocol.ts';

type Handlers = Readonly<Record<string, ControlHandler>>;

export async function callOne(
  handlers: Handlers,
  name: string,
  ...call: Parameters<ControlHandler>
): Promise<unknown> {
  const handler = Object.hasOwn(handlers, name) ? handlers[name] : undefined;
  if (handler === undefined)
    throw new Failure('missing', 'no-such-call', `There is no call ${name}`);
  return await handler(...call);
}

/** For the control API. None of these calls is reported on while it runs: each answers soon. */
export function handedOn(handlers: Handlers) {
  return (name: string, args: Readonly<Record<string, unknown>> = {}): Promise<unknown> =>
    callOne(handlers, name, args, () => undefined);
}

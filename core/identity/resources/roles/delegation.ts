/** Operations that delegated and restricted tokens may not perform. */
import { callerOf, type Request } from '../../caller.ts';
import { forbidden } from '../../failures.ts';
import { isActingForUser } from '../../tokens/delegation-tokens.ts';

/** Whether the token comes from a trust, an EC2 signature or a service's delegation. */
export function isDelegated(request: Request): boolean {
  const { info } = callerOf(request);
  return info.trust !== undefined || isActingForUser(info);
}

/** A delegated token must not create credentials, which would outlive it. */
export function refuseDelegation(request: Request): void {
  if (isDelegated(request))
    throw forbidden('Cannot manage application credentials with a token issued via delegation.');
}

/** Operations that delegated and restricted tokens may not perform. */
import { callerOf, type Request } from '../../caller.ts';
import { identityFailure } from '../../failures.ts';
import { isStandIn } from '../../tokens/lent-tokens.ts';

/** Whether the token was got by something that delegates: a trust, an EC2 signature, or a service that acts for its user. */
export function isDelegated(request: Request): boolean {
  const { info } = callerOf(request);
  return info.trust !== undefined || isStandIn(info);
}

/** A delegation must not turn into credentials of its own: those would outlive it. */
export function refuseDelegation(request: Request): void {
  if (isDelegated(request))
    throw identityFailure('forbidden', {
      why: 'Cannot manage application credentials with a token issued via delegation.',
    });
}

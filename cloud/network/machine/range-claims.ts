/**
 * Locks on address ranges among the clouds of one machine, because minutes may pass between
 * choosing a range and using it.
 */
import type { Net } from '#common';
import { claimName } from '#common/system/machine-claims';

/** `chosen` reserves a range that may never be used; `carried` is configured on an interface. */
export type ClaimKind = 'chosen' | 'carried';

/** Returns false if another process holds the claim. Disposing `held` releases it. */
export async function claimRange(
  net: Net,
  claim: { readonly range: string; readonly kind: ClaimKind },
  held: AsyncDisposableStack,
): Promise<boolean> {
  return held.use(await claimName(net, `range/${claim.kind}/${claim.range}`)) !== undefined;
}

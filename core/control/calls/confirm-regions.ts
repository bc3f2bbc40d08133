/** A revocation succeeds only when every joined region has it. */
import { Failure } from '#common/failure';

/** `behind` is the result of the call `region-behind-list`. */
export function refuseUnconfirmed(behind: readonly string[]): void {
  if (behind.length === 0) return;
  const message = `The change is stored, but has not reached region ${behind.join(', ')}, where the access continues. It takes effect there when the link returns: see \`pileus region status\``;
  throw new Failure('busy', 'region-behind', message);
}

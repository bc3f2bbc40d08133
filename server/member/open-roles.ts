/** Opens a member's roles in order. A joining member may be stopped meanwhile. */
import type { MemberRole } from '#membership/members/member-interfaces';

export async function openRoles<Member>(
  roles: readonly MemberRole<Member>[],
  { member, onFailure }: { readonly member: Member; onFailure(error: unknown): void },
  opened: AsyncDisposableStack,
): Promise<void> {
  for (const role of roles) {
    if (opened.disposed) return;
    // A disposed stack refuses a step, and the resource of that step would stay open.
    const own = new AsyncDisposableStack();
    await role(member, own).catch(onFailure);
    if (opened.disposed) await own.disposeAsync();
    else opened.use(own);
  }
}

/** A pool that projects share, with a limit for each user within the project's share. */

import { Shares } from '#common';
import { type Caller, tenantOf } from '#core/api';

export type Owner = Pick<Caller, 'userId' | 'projectId'>;

export class UserShares {
  private readonly projects: Shares;
  private readonly users = new Shares(Number.MAX_SAFE_INTEGER);
  private readonly userMax: number;

  constructor({ placesMax, userMax }: { readonly placesMax: number; readonly userMax: number }) {
    this.projects = new Shares(placesMax);
    this.userMax = userMax;
  }

  tryTake(owner: Owner): boolean {
    return (
      this.users.heldBy(owner.userId) < this.userMax &&
      this.projects.tryTake(tenantOf(owner)) &&
      this.users.tryTake(owner.userId)
    );
  }

  release(owner: Owner): void {
    this.projects.release(tenantOf(owner));
    this.users.release(owner.userId);
  }
}

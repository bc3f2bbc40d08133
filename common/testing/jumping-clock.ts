/** A virtual clock whose wall time can be wrong, as on a single machine. */
import { VirtualClock } from '../clock.ts';

export const dayUs = 86_400_000_000;

export class JumpingClock extends VirtualClock {
  /** The error of the wall time. The time is confirmed again when this is 0. */
  jumpUs = 0;
  /** False stands for an earlier release, which trusted the wall time. */
  noticesJumps = true;

  trueUs(): number {
    return super.nowUs();
  }

  override nowUs(): number {
    return this.trueUs() + this.jumpUs;
  }

  override earliestUs(): number {
    return this.isConfirmed() ? this.nowUs() : Math.min(this.nowUs(), this.trueUs());
  }

  override latestUs(): number {
    return this.isConfirmed() ? this.nowUs() : Math.max(this.nowUs(), this.trueUs());
  }

  override isConfirmed(): boolean {
    return this.jumpUs === 0 || !this.noticesJumps;
  }
}

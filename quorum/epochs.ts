/**
 * Counts operations per epoch, so that a new ring or fence can wait for the operations of earlier
 * epochs.
 */

interface Epoch {
  underWay: number;
  left: (() => void) | undefined;
}

export class Epochs {
  private readonly earlier = new Set<Epoch>();
  private current: Epoch = { underWay: 0, left: undefined };

  within<T>(run: () => Promise<T>): Promise<T> {
    const epoch = this.current;
    epoch.underWay += 1;
    const leave = () => {
      epoch.underWay -= 1;
      if (epoch.underWay === 0) epoch.left?.();
    };
    const running = started(run);
    running.then(leave, leave);
    return running;
  }

  /** Starts a new epoch. Resolves when all operations of earlier epochs have ended. */
  async next(): Promise<void> {
    this.earlier.add(this.current);
    this.current = { underWay: 0, left: undefined };
    await Promise.all([...this.earlier].map((epoch) => this.over(epoch)));
  }

  private async over(epoch: Epoch): Promise<void> {
    if (epoch.underWay > 0)
      await new Promise<void>((resolve) => {
        const { left } = epoch;
        epoch.left = () => {
          left?.();
          resolve();
        };
      });
    this.earlier.delete(epoch);
  }
}

function started<T>(run: () => Promise<T>): Promise<T> {
  try {
    return run();
  } catch (error) {
    return Promise.reject(error);
  }
}

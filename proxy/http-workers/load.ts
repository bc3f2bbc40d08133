/** Decides whether there should be workers, from how busy the threads were in each second. */
import type { ProxySettings } from '../settings.ts';

/** The main thread can answer what three workers bring. */
const usefulWorkers = 3;

/** How many there may be at most, by the setting. On two processors the main thread and its clients have enough to do. */
export const httpWorkersMax = (setting: number, processors: number): number =>
  setting >= 0 ? setting : Math.max(0, Math.min(usefulWorkers, processors - 2));

const busyShare = 0.7;
/** Of all threads together. */
const quietShare = 0.2;
const quietLooksMax = 60;

export class WorkerLoad {
  private readonly kept: number;
  private readonly max: number;
  private quietLooks = 0;
  private restLooks = 0;

  constructor(settings: Pick<ProxySettings, 'httpWorkers' | 'httpWorkersMin'>) {
    this.kept = settings.httpWorkersMin;
    this.max = settings.httpWorkers;
  }

  /** Nothing much was done for a minute. */
  get isQuiet(): boolean {
    return this.quietLooks >= quietLooksMax;
  }

  /** Called once a second; whether there should be one more worker. */
  look(main: number, workers: readonly number[]): boolean {
    const sum = workers.reduce((all, one) => all + one, main);
    this.quietLooks = sum < quietShare ? this.quietLooks + 1 : 0;
    if (this.restLooks > 0) this.restLooks -= 1;
    if (this.restLooks > 0) return false;
    if (workers.length < this.kept) return true;
    // One more helps only when those that are there have enough to do.
    const areBusy = main >= busyShare && workers.every((share) => share >= busyShare);
    return areBusy && workers.length < this.max;
  }

  /** After a failure nothing is started for a minute. */
  rest(): void {
    this.restLooks = quietLooksMax;
  }
}

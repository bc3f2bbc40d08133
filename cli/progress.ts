/** Progress on standard error after two seconds: redrawn on a terminal, else periodic lines. */
import { renderBytes } from '#common/amounts';
import type { Progress } from '#wire/operator/protocol';

const quietMs = 2000;
const terminalEveryMs = 100;
const pipeEveryMs = 5000;

export interface ProgressLine {
  show(progress: Progress): void;
  end(): void;
}

/** Progress without an amount. */
export const step = (what: string): Progress => ({ what, done: 0, total: 0, unit: 'steps' });

export function progressLine(stream: NodeJS.WriteStream = process.stderr): ProgressLine {
  const startedMs = performance.now();
  let shownMs = Number.NEGATIVE_INFINITY;
  let open = false;
  return {
    show(progress) {
      const nowMs = performance.now();
      const everyMs = stream.isTTY ? terminalEveryMs : pipeEveryMs;
      if (nowMs - startedMs < quietMs || nowMs - shownMs < everyMs) return;
      shownMs = nowMs;
      const text = renderProgress(progress, nowMs - startedMs);
      stream.write(stream.isTTY ? `\r\x1b[K${text}` : `${text}\n`);
      open = stream.isTTY === true;
    },
    end() {
      if (open) stream.write('\n');
      open = false;
    },
  };
}

export function renderProgress(progress: Progress, elapsedMs: number): string {
  const share =
    progress.total > 0 ? ` ${Math.floor((100 * progress.done) / progress.total)} %` : '';
  const steps = progress.done > 0 ? ` ${progress.done}` : '';
  const amount = progress.unit === 'bytes' ? ` ${renderBytes(progress.done)}` : steps;
  return `${progress.what}${share}${amount} after ${Math.round(elapsedMs / 1000)} s`;
}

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
  return `${progress.what}${renderAmount(progress)} after ${Math.round(elapsedMs / 1000)} s`;
}

function renderAmount({ done, total, unit }: Progress): string {
  const render = unit === 'bytes' ? renderBytes : String;
  if (total > 0)
    return ` ${Math.floor((100 * done) / total)} % (${render(done)} of ${render(total)})`;
  return done > 0 || unit === 'bytes' ? ` ${render(done)}` : '';
}

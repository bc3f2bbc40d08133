/** The statuses of SFTP, and which one a failure has. */
import { Failure } from '#common';
import { renderedError } from '../s3/reply/render-error.ts';

export const statuses = {
  ...{ ok: 0, endOfFile: 1, missing: 2, denied: 3 },
  ...{ failure: 4, badMessage: 5, unsupported: 8 },
} as const;
export type Status = keyof typeof statuses;

/** Its message names no file, because it may be printed on a terminal. */
export class Refusal extends Failure {
  readonly status: Status;

  constructor(status: Status, message: string) {
    super('invalid', 'sftp-refused', message);
    this.status = status;
  }
}

export function refusalOf(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  const { code, status, message } = renderedError(error);
  if (status === 404) return new Refusal('missing', message);
  return new Refusal(status === 403 && code !== 'QuotaExceeded' ? 'denied' : 'failure', message);
}

/** For `catch`: gives undefined for these statuses. */
export const unless =
  (...ignored: readonly Status[]) =>
  (error: unknown): undefined => {
    if (!ignored.includes(refusalOf(error).status)) throw error;
  };

export const noSuchFile = (): Refusal => new Refusal('missing', 'No such file or folder');
export const notAFile = (): Refusal =>
  new Refusal('failure', 'The path is a folder, and not a file');
export const exists = (): Refusal => new Refusal('failure', 'A file or folder has this name');

export const notInPlace = (): Refusal =>
  new Refusal(
    'unsupported',
    'An object cannot be changed in place or appended to. Upload the whole file, from its beginning',
  );

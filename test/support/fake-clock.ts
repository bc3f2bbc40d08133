/** A system clock for the processes that a test starts, by libfaketime. */
import * as fs from 'node:fs';

export class FakeClock {
  readonly env: Record<string, string>;
  private readonly file: string;

  constructor(file: string) {
    const [library = ''] = fs.globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
    this.file = file;
    this.env = {
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: file,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_FORCE_MONOTONIC_FIX: '0',
      NO_FAKE_STAT: '1',
    };
    this.setDays(0);
  }

  /** Running processes see the new offset within a second. */
  setDays(days: number): void {
    fs.writeFileSync(`${this.file}.new`, `${days < 0 ? '' : '+'}${days}d\n`);
    fs.renameSync(`${this.file}.new`, this.file);
  }
}

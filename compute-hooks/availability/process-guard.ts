/**
 * Pauses QEMU processes when the host's lease ends. It uses SIGSTOP: QMP's `stop` waits for disks
 * that cannot answer then, and would be confused with a user's pause. Containers are frozen. A
 * small detached shell does the same if this process has died or hangs.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { uptime } from 'node:os';
import { type Clock, type Logger, messageOf, type Timer } from '#common';
import { systemPath } from '#common/system/distribution';
import { signalPid } from '#common/system/processes';
import { frozenState, outerGroup, setFrozen } from '../drivers/container/cgroups.ts';
import { activeContainers } from '../drivers/container/layout.ts';
import type { Hypervisor } from '../drivers/driver.ts';
import { activeDomains } from '../drivers/libvirt/run-folder.ts';
import { files } from '../drivers/qemu/arguments.ts';
import { guestsIn, runningGuests } from '../drivers/qemu/processes.ts';
import { countGuests } from '../drivers/unmanaged-guests.ts';
import type { GuestGuard } from './lease-holder.ts';

export interface ProcessGuardParts {
  readonly folder: string;
  /** Holds the watchdog's process ID and its deadline in seconds since boot. */
  readonly deadlineFile: string;
  readonly hypervisor: Pick<Hypervisor, 'remove'>;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Exits when the file is missing or names a successor, or after the deadline without guests. */
const watchdogScript = `
sleep 1
while read -r owner deadline <"$1" && [ "$owner" = $$ ]; do
  read -r now rest </proc/uptime
  left=$((deadline - \${now%.*}))
  if [ "$left" -gt 0 ]; then sleep "$left"; continue; fi
  found=
  for guest in "$2"/* "$2"/libvirt/*; do
    [ -f "$guest/${files.pid}" ] || continue
    pid=$(head -c 10 "$guest/${files.pid}" | tr -cd 0-9)
    grep -qF "guest=\${guest##*/}," "/proc/$pid/cmdline" && kill -STOP "$pid" && found=1
  done
  for freezer in "$2"/container/*/freezer; do
    [ -f "$freezer" ] && echo "$3" >"$freezer" && found=1
  done
  [ -n "$found" ] || exit 0
  sleep 1
done`;

const repeatMs = 1_000;
const deadlineBytes = 32;

export class ProcessGuard implements GuestGuard {
  private readonly parts: ProcessGuardParts;
  private watchdog: ChildProcess | undefined;
  private timer: Timer | undefined;
  private untilMs = Number.NEGATIVE_INFINITY;
  /** Guests are resumed twice, because the watchdog may just be pausing them the first time. */
  private resumesLeft = 0;
  isPaused = false;

  constructor(parts: ProcessGuardParts) {
    this.parts = parts;
  }

  arm(untilMs: number): void {
    this.pauseAt(untilMs);
    if (!fs.existsSync(this.parts.deadlineFile)) this.armWatchdog(untilMs);
  }

  extend(untilMs: number): void {
    if (this.isPaused || this.parts.clock.monotonicMs() >= this.untilMs) this.resumesLeft = 2;
    if (this.isPaused)
      this.parts.log.info('the lease of this host is valid again; resuming guests');
    this.isPaused = false;
    this.untilMs = untilMs;
    this.pauseAt(untilMs);
    this.armWatchdog(untilMs);
    if (this.resumesLeft === 0) return;
    this.resumesLeft--;
    this.signalGuests('SIGCONT');
  }

  pause(): void {
    this.signalGuests('SIGSTOP');
    if (!this.isPaused) this.parts.log.warn('the lease of this host has expired; pausing guests');
    this.isPaused = true;
    // A guest may have been starting.
    this.pauseAt(this.parts.clock.monotonicMs() + repeatMs);
  }

  disarm(): void {
    this.timer?.cancel();
    fs.rmSync(this.parts.deadlineFile, { force: true });
    if (this.watchdog?.pid !== undefined) signalPid(-this.watchdog.pid, 'SIGKILL');
    this.watchdog = undefined;
  }

  async removeAllBut(kept: readonly string[]): Promise<void> {
    const { folder, hypervisor, log } = this.parts;
    for (const id of [
      ...guestsIn(folder),
      ...activeDomains(folder),
      ...activeContainers(folder).map(({ id }) => id),
    ]) {
      if (kept.includes(id)) continue;
      log.info({ server: id }, 'removing a guest whose server has left this host');
      await hypervisor.remove(id);
    }
  }

  /** The watchdog stays for guests that outlive this process. */
  close(): void {
    this.timer?.cancel();
    if (countGuests(this.parts.folder) === 0) this.disarm();
  }

  private pauseAt(untilMs: number): void {
    const { clock } = this.parts;
    this.timer?.cancel();
    this.timer = clock.after(Math.max(0, untilMs - clock.monotonicMs()), () => this.pause());
  }

  private signalGuests(name: NodeJS.Signals): void {
    for (const pid of runningGuests(this.parts.folder)) signalPid(pid, name);
    for (const container of activeContainers(this.parts.folder))
      setFrozen(outerGroup(container), name === 'SIGSTOP');
  }

  private armWatchdog(untilMs: number): void {
    const { deadlineFile, clock, log } = this.parts;
    this.watchdog ??= this.startWatchdog();
    const deadlineS = Math.ceil(uptime() + (untilMs - clock.monotonicMs()) / 1_000) + 1;
    const line = `${`${this.watchdog.pid} ${deadlineS}`.padEnd(deadlineBytes)}\n`;
    try {
      // Overwrites in place, which needs no free space.
      const flag = fs.existsSync(deadlineFile) ? 'r+' : 'w';
      fs.writeFileSync(deadlineFile, line, { flag, mode: 0o600 });
    } catch (error) {
      log.error(`the guest watchdog is off, because its file is not writable: ${messageOf(error)}`);
      if (this.watchdog.pid !== undefined) signalPid(-this.watchdog.pid, 'SIGKILL');
    }
  }

  private startWatchdog(): ChildProcess {
    const { deadlineFile, folder, log } = this.parts;
    const args = ['-c', watchdogScript, 'guest-watchdog', deadlineFile, folder, frozenState()];
    const child = spawn('sh', args, { detached: true, stdio: 'ignore', env: { PATH: systemPath } });
    child.on('error', (error) => log.error(`the guest watchdog failed: ${messageOf(error)}`));
    child.once('close', () => {
      if (this.watchdog === child) this.watchdog = undefined;
    });
    child.unref();
    return child;
  }
}

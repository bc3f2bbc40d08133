/**
 * Marker files, in the gateway's folder, for volumes whose head may name this gateway. A marker is
 * synced before the head is written, so the next process knows which volumes to close, even if they
 * have no writes yet.
 */

import { isFailure, joinPath } from '#common';
import type { GatewayFolder } from '../log/old-logs.ts';

const notePattern = /^open-([0-9a-f-]{36})$/;

export class OpenMarkers {
  private readonly options: GatewayFolder;
  private readonly noted: Set<string>;

  private constructor(options: GatewayFolder, noted: Set<string>) {
    this.options = options;
    this.noted = noted;
  }

  /** The folder must exist. */
  static async open(options: GatewayFolder): Promise<OpenMarkers> {
    const entries = await options.disk.list(options.folder);
    const ids = entries.flatMap(({ name }) => notePattern.exec(name)?.[1] ?? []);
    return new OpenMarkers(options, new Set(ids));
  }

  get volumes(): readonly string[] {
    return [...this.noted];
  }

  async add(volumeId: string): Promise<void> {
    if (this.noted.has(volumeId)) return;
    const { disk, folder, log } = this.options;
    try {
      const file = await disk.open(this.pathOf(volumeId), 'create');
      await file.close();
      await disk.syncDirectory(folder);
      this.noted.add(volumeId);
    } catch (error) {
      if (!isFailure(error)) throw error;
      // The volume is usable without the marker.
      const fields = { err: error, volumeId };
      log.warn(
        fields,
        'could not record the volume as open; after a crash this gateway must reopen it first',
      );
    }
  }

  async remove(volumeId: string): Promise<void> {
    if (!this.noted.delete(volumeId)) return;
    try {
      await this.options.disk.remove(this.pathOf(volumeId));
    } catch (error) {
      if (!isFailure(error)) throw error;
      // A leftover marker only costs the next start one head lookup.
      this.options.log.debug({ err: error, volumeId }, 'could not remove an open-volume marker');
    }
  }

  private pathOf(volumeId: string): string {
    return joinPath(this.options.folder, `open-${volumeId}`);
  }
}

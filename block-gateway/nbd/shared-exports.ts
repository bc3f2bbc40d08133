/**
 * Limits each export's share of the NBD connections, so that one export cannot starve the others.
 */
import { Failure, Shares } from '#common';
import type { NbdExports } from './exports.ts';

export function sharedExports(exports: NbdExports, connectionsMax: number): NbdExports {
  const shares = new Shares(connectionsMax);
  return {
    find: (name, client) => exports.find(name, client),
    list: (client) => exports.list(client),
    route: (request, attach) => exports.route?.(request, attach) ?? attach(),
    attach: async (name, options) => {
      if (!shares.tryTake(name)) {
        const message = 'The NBD export has too many connections. Disconnect a client first';
        throw new Failure('busy', 'too-many-connections', message);
      }
      try {
        const attachment = await exports.attach(name, options);
        return {
          device: attachment.device,
          readOnly: attachment.readOnly,
          isImmutable: attachment.isImmutable,
          mustResend: attachment.mustResend,
          meter: attachment.meter,
          place: attachment.place,
          noteEnd: attachment.noteEnd,
          isWriteThrough: () => attachment.isWriteThrough?.() === true,
          status: (...range) => attachment.status(...range),
          release: () => {
            shares.release(name);
            attachment.release();
          },
        };
      } catch (error) {
        shares.release(name);
        throw error;
      }
    },
  };
}

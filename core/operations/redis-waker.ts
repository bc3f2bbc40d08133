/** Optional wake-ups between processes through Redis. Without them, work waits up to `pollMs`. */
import { Redis } from 'ioredis';
import { type Logger, systemClock, systemTrust } from '#common';

export interface Waker {
  /** Never waits and never fails. */
  announce(): void;
  listen(wake: () => void): void;
  close(): void;
}

export interface WakerOptions {
  readonly url: string;
  /** Several clouds may share one Redis. */
  readonly cluster: string;
  readonly log: Logger;
}

const retryMsMax = 5_000;
const silenceMsMax = 5_000;

export function connectWaker({ url, cluster, log }: WakerOptions): Waker {
  const channel = `pileus:${cluster}:operations`;
  const options = {
    // A late notification is useless, so nothing is queued while Redis is down.
    enableOfflineQueue: false,
    maxRetriesPerRequest: 0,
    ...(url.startsWith('rediss:') ? { tls: systemTrust() } : {}),
    socketTimeout: silenceMsMax,
    retryStrategy: (tries: number) => Math.min(tries * 100, retryMsMax),
  };
  const publisher = new Redis(url, options);
  const subscriber = new Redis(url, { ...options, autoResubscribe: true });
  let away = false;
  const report = (error: Error) => {
    if (!away)
      log.warn({ err: error }, 'Redis is unavailable; polling for operations until it returns');
    away = true;
  };
  for (const client of [publisher, subscriber]) client.on('error', report);
  publisher.on('ready', () => {
    away = false;
  });
  // A subscriber sends nothing, so only a ping reveals that its server is gone.
  const ping = (): void => {
    for (const client of [publisher, subscriber])
      if (client.status === 'ready') client.ping().catch(report);
    heartbeat = systemClock.after(silenceMsMax, ping);
  };
  let heartbeat = systemClock.after(silenceMsMax, ping);
  return {
    announce: () => {
      if (publisher.status === 'ready') publisher.publish(channel, '').catch(report);
    },
    listen: (wake) => {
      subscriber.on('message', wake);
      // Also fires after each reconnection, when notifications may have been missed.
      subscriber.on('ready', () => {
        subscriber.subscribe(channel).then(wake, report);
      });
      if (subscriber.status === 'ready') subscriber.subscribe(channel).then(wake, report);
    },
    close: () => {
      heartbeat.cancel();
      publisher.disconnect();
      subscriber.disconnect();
    },
  };
}

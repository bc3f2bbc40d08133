/**
 * Takes each request that has ended: to the request log, and to the machine's log, at info if it
 * was slow or got a 5xx, and otherwise at debug.
 */
import { isFailure, type Logger, messageOf } from '#common';
import type { Ended } from '../exchange.ts';
import type { ProxySettings } from '../settings.ts';
import { pathOf, requestIdOf } from './rare-fields.ts';
import type { RequestRecorder } from './recorder.ts';

interface Parts {
  readonly log: Logger;
  readonly settings: ProxySettings;
  readonly requests?: RequestRecorder | undefined;
}

export function noteEnded(dialect: string, parts: Parts): (ended: Ended) => void {
  const { settings, requests } = parts;
  const log = parts.log.child({ dialect });
  return (ended) => {
    const { exchange, reply, responseMs } = ended;
    // Load balancers send health checks continually.
    if (!ended.isHealthCheck) requests?.add(dialect, ended);
    const level = reply.status >= 500 || responseMs >= settings.slowRequestMs ? 'info' : 'debug';
    if (!log.isLevelEnabled(level)) return;
    log[level](
      {
        method: exchange.method,
        path: pathOf(exchange),
        status: reply.status,
        tookMs: Math.round(responseMs * 1000) / 1000,
        request_id: requestIdOf(ended),
        transaction: exchange.transactionId,
        ...(exchange.account === undefined ? {} : { account: exchange.account }),
        ...(exchange.failure === undefined ? {} : { reason: reasonOf(exchange.failure) }),
      },
      'request',
    );
  };
}

function reasonOf(failure: unknown): string {
  return isFailure(failure) ? `${failure.code}: ${failure.message}` : messageOf(failure);
}

/** Time limits on both ends of a connection. They use real time, as the server does. */
import { Failure, type Gate, systemClock } from '#common';

/** A live server reports its own timeout within this margin. Longer silence means it is down. */
const marginMs = 5_000;

export const silenceLimitMs = (timeoutMs: number): number => timeoutMs + marginMs;

/**
 * Makes the server end the sessions of a dead control plane, which releases their locks. This is a
 * statement because PgBouncer rejects these as startup parameters. It skips parameters that an
 * older server does not have, and parameters that `state.url` sets.
 */
export function sessionLimitsSql(timeoutMs: number): string {
  const limits = Object.entries({
    statement_timeout: timeoutMs,
    idle_in_transaction_session_timeout: timeoutMs,
    idle_session_timeout: silenceLimitMs(timeoutMs),
    tcp_user_timeout: silenceLimitMs(timeoutMs),
    tcp_keepalives_idle: 10,
    tcp_keepalives_interval: 5,
    tcp_keepalives_count: 4,
  }).map(([name, value]) => `('${name}', '${value}')`);
  return `select set_config(name, wanted, false) from (values ${limits.join(', ')}) as limits (name, wanted)
    join pg_settings using (name) where source <> 'client'`;
}

/** The wait outlasts one silent connection, so queued statements survive a failover. */
export async function enterInTime(gate: Gate, timeoutMs: number): Promise<void> {
  if (gate.tryEnter()) return;
  const waitMs = timeoutMs + silenceLimitMs(timeoutMs);
  await new Promise<void>((resolve, reject) => {
    let hasExpired = false;
    const timer = systemClock.after(waitMs, () => {
      hasExpired = true;
      const message = `No PostgreSQL connection or lock became free within ${waitMs} ms. Check the load of the database server`;
      reject(new Failure('busy', 'state-overloaded', message));
    });
    gate
      .enter()
      .finally(() => timer.cancel())
      .then(() => (hasExpired ? gate.leave() : resolve()), reject);
  });
}

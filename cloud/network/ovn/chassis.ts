/** Lists OVN's chassis as Neutron agents, and removes them. */
import type { OvsdbClient } from '../ovsdb/client.ts';
import type { Row } from '../ovsdb/values.ts';

export function agentsOf(
  chassis: Iterable<Row>,
  isAlive: (hostname: string) => boolean,
  nowUs: number,
): Record<string, unknown>[] {
  const now = new Date(nowUs / 1_000).toISOString().slice(0, 19).replace('T', ' ');
  return [...chassis].flatMap((row) => {
    const alive = isAlive(String(row.hostname));
    const of = (kind: string, binary: string, suffix: string) => ({
      id: `${String(row.name)}${suffix}`,
      agent_type: kind,
      binary,
      host: String(row.hostname),
      topic: 'n/a',
      alive,
      admin_state_up: true,
      availability_zone: '',
      heartbeat_timestamp: now,
      created_at: now,
      started_at: now,
      configurations: {},
      description: '',
      resources_synced: null,
    });
    return [
      of('OVN Controller Gateway agent', 'ovn-controller', ''),
      of('OVN Metadata agent', 'pileus', '-metadata'),
    ];
  });
}

/** A removed host's chassis would remain a gateway candidate, and keep its tunnel address. */
export async function removeChassis(southbound: OvsdbClient, hostname: string): Promise<void> {
  for (const row of [...southbound.rows('Chassis').values()]) {
    if (row.hostname !== hostname) continue;
    const where = [['name', '==', row.name]];
    const tables = ['Chassis', 'Chassis_Private'];
    await southbound.transact(tables.map((table) => ({ op: 'delete', table, where })));
  }
}

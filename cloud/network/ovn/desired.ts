/** The desired northbound rows, which are identified and referenced by our own keys. */
import { messageOf } from '#common';
import type { Kind } from '../model/documents.ts';
import type { Value } from '../ovsdb/values.ts';

/** The API resource that a row was rendered from. A rejection is reported on it. */
export interface RowOwner {
  readonly kind: Kind;
  readonly id: string;
}

export interface DesiredRow {
  /** A unique key, stored in the row's `external_ids`. */
  readonly key: string;
  readonly table: string;
  readonly columns: Readonly<Record<string, Value>>;
  /** Undefined for shared rows. */
  readonly subject: RowOwner | undefined;
}

export const keyName = 'pileus:key';

/** Table → the columns that the reconciler manages. Others are left unchanged. */
export const managedColumns: Readonly<Record<string, readonly string[]>> = {
  Logical_Switch: [
    'name',
    'ports',
    'qos_rules',
    'dns_records',
    'load_balancer',
    'other_config',
    'external_ids',
  ],
  Logical_Switch_Port: [
    'name',
    'type',
    'options',
    'addresses',
    'port_security',
    'enabled',
    'parent_name',
    'tag',
    'tag_request',
    'dhcpv4_options',
    'dhcpv6_options',
    'external_ids',
  ],
  Logical_Router: [
    'name',
    'ports',
    'nat',
    'static_routes',
    'load_balancer',
    'policies',
    'enabled',
    'options',
    'external_ids',
  ],
  Logical_Router_Port: [
    'name',
    'mac',
    'networks',
    'gateway_chassis',
    'options',
    'ipv6_ra_configs',
    'external_ids',
  ],
  Logical_Router_Static_Route: ['ip_prefix', 'nexthop', 'external_ids'],
  Logical_Router_Policy: ['priority', 'match', 'action', 'external_ids'],
  NAT: ['type', 'external_ip', 'logical_ip', 'logical_port', 'external_mac', 'external_ids'],
  Gateway_Chassis: ['name', 'chassis_name', 'priority', 'external_ids'],
  Port_Group: ['name', 'ports', 'acls', 'external_ids'],
  ACL: ['direction', 'priority', 'match', 'action', 'options', 'external_ids'],
  Address_Set: ['name', 'addresses', 'external_ids'],
  DHCP_Options: ['cidr', 'options', 'external_ids'],
  Load_Balancer: [
    'name',
    'vips',
    'protocol',
    'selection_fields',
    'health_check',
    'ip_port_mappings',
    'options',
    'external_ids',
  ],
  Load_Balancer_Health_Check: ['vip', 'options', 'external_ids'],
  QoS: ['direction', 'priority', 'match', 'action', 'bandwidth', 'external_ids'],
  DNS: ['records', 'external_ids'],
};

export const monitoredColumns: Readonly<Record<string, readonly string[]>> = {
  ...managedColumns,
  Logical_Switch_Port: [...(managedColumns.Logical_Switch_Port ?? []), 'up'],
  NB_Global: ['nb_cfg', 'sb_cfg', 'external_ids'],
};

export class Desired {
  readonly rows = new Map<string, DesiredRow>();
  readonly unrendered: { readonly subject: RowOwner; readonly reason: string }[] = [];

  add(table: string, key: string, columns: DesiredRow['columns'], subject?: RowOwner): string {
    const external =
      typeof columns.external_ids === 'object' && 'map' in columns.external_ids
        ? columns.external_ids.map
        : {};
    const external_ids = { map: { ...external, [keyName]: key } };
    const each = Object.entries(columns).map(([name, value]) => [name, deduplicate(value)]);
    const own = { ...Object.fromEntries(each), external_ids };
    this.rows.set(key, { key, table, columns: own, subject });
    return key;
  }

  /** Adds references to a column of a row that is already rendered, if there is such a row. */
  refer(key: string, column: string, ...keys: readonly string[]): void {
    const row = this.rows.get(key);
    if (row === undefined) return;
    const held = row.columns[column];
    const refs = [...(typeof held === 'object' && 'refs' in held ? held.refs : []), ...keys];
    this.rows.set(key, { ...row, columns: { ...row.columns, [column]: deduplicate({ refs }) } });
  }

  /** Renders one resource. If that fails, other resources are unaffected. */
  of<T>(subject: RowOwner, render: () => T): T | undefined {
    try {
      return render();
    } catch (error) {
      this.unrendered.push({ subject, reason: messageOf(error) });
      return undefined;
    }
  }
}

/** Several resources can refer to one row, and OVSDB rejects a set with duplicates. */
function deduplicate(value: Value): Value {
  if (typeof value !== 'object') return value;
  if ('refs' in value) return { refs: [...new Set(value.refs)] };
  return 'set' in value ? { set: [...new Set(value.set)] } : value;
}

/** The rows of nodes and their ports. */

export type ProvisionState =
  | 'enroll'
  | 'verifying'
  | 'manageable'
  | 'inspecting'
  | 'inspect wait'
  | 'inspect failed'
  | 'cleaning'
  | 'clean wait'
  | 'clean failed'
  | 'available'
  | 'deploying'
  | 'wait call-back'
  | 'deploy failed'
  | 'active'
  | 'deleting';

export type PowerState = 'power on' | 'power off';

export type NodeRow = {
  uuid: string;
  name: string | null;
  description: string | null;
  resource_class: string | null;
  instance_uuid: string | null;
  /** `NodeFields`, with the BMC password masked. */
  fields_json: string;
  /** The encrypted BMC password. */
  password: string | null;
  traits_json: string;
  /** The ID of the last deployed root disk. Set while the node belongs to a compute server. */
  root_disk: string | null;
  /** The count from inspection. Cleaning fails if it finds fewer disks. */
  disk_count: number;
  provision_state: ProvisionState;
  target_provision_state: ProvisionState | null;
  power_state: PowerState | null;
  target_power_state: PowerState | null;
  last_error: string | null;
  maintenance: number;
  maintenance_reason: string | null;
  /** The operation that has locked the node. */
  operation_id: string | null;
  /** The ramdisk's `Job`, its report, and its last heartbeat. */
  job_json: string | null;
  report: string | null;
  heartbeat_at_us: number | null;
  created_at_us: number;
  updated_at_us: number | null;
  provision_updated_at_us: number | null;
  inspection_finished_at_us: number | null;
};

export type PortRow = {
  /** Also the ID of its port in the provisioning network. */
  uuid: string;
  node_uuid: string;
  address: string;
  /** The compute host and the interface there that the NIC is cabled to. */
  link_host: string | null;
  link_device: string | null;
  link_switch_id: string | null;
  pxe_enabled: number;
  extra_json: string;
  /** The tenant's network port. */
  vif_id: string | null;
  created_at_us: number;
  updated_at_us: number | null;
};

export type BareMetalTables = { baremetal_node: NodeRow; baremetal_port: PortRow };

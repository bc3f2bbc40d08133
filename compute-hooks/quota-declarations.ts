/** The names of the service's quotas, and their defaults. */
import type { ComputeSettings } from '#core/schemas/compute/settings';
import { injectedBytesMax, injectedFilesMax, injectedPathMax } from './guests/injected-files.ts';

export const resourceOf = (name: string): string => `compute.${name}`;

/** Limits that only older microversions show: injected files and network resources. */
export const olderQuotaLimits = {
  injected_files: injectedFilesMax,
  injected_file_content_bytes: injectedBytesMax,
  injected_file_path_bytes: injectedPathMax,
  fixed_ips: -1,
  floating_ips: -1,
  security_groups: -1,
  security_group_rules: -1,
};

export function quotaDeclarations(settings: ComputeSettings) {
  const limits = {
    instances: settings.instancesPerProject,
    cores: settings.coresPerProject,
    ram: settings.ramMibPerProject,
    key_pairs: settings.keypairsPerUser,
    metadata_items: settings.metadataItems,
    server_groups: settings.serverGroupsPerProject,
    server_group_members: settings.serverGroupMembers,
    ...olderQuotaLimits,
  };
  return Object.entries(limits).map(([name, defaultLimit]) => ({
    resource: resourceOf(name),
    defaultLimit,
  }));
}

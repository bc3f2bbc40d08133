/** The metadata address, which guests reach from any network, and its deployments URL. */
export const metadataAddress = 'http://169.254.169.254/openstack/latest';

export const deploymentsAddress = `${metadataAddress}/deployments.json`;

/** In the form that `os-collect-config` and `os-apply-config` read. */
export const collectConfig = {
  'os-collect-config': {
    collectors: ['request'],
    request: { metadata_url: deploymentsAddress },
  },
} as const;

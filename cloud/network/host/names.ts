/** Device names: at most 15 characters, and tagged so that clouds can share a machine. */

export interface DeviceNames {
  readonly integration: string;
  /** The bridge of the external network, whose own device is the machine's external interface. */
  readonly external: string;
  /** The bridge of the interface that leads to other hosts. */
  readonly uplink: string;
}

/** `tag` is a few characters that identify the cloud and the host. */
export function deviceNames(tag: string): DeviceNames {
  const short = tag.slice(0, 9);
  return { integration: `pi-${short}`, external: `px-${short}`, uplink: `pu-${short}` };
}

export const tapOf = (portId: string) => `tap${portId.slice(0, 11)}`;

export const metadataNamespace = (tag: string, networkId: string) =>
  `pm-${tag}-${networkId.slice(0, 8)}`;
export const metadataVeth = (portId: string) => ({
  outer: `pmo${portId.slice(0, 11)}`,
  inner: `pmi${portId.slice(0, 11)}`,
});

/** The stored resources of tap-as-a-service, and the alerts of detectors. */
import type { Detection, DetectorSpec, Sources } from '../host/functions/taps/shapes.ts';
import type { Document } from '../model/document.ts';

/** Kinds of network function that take a `DetectorSpec` and report each `Detection`. */
export const detectors = ['suricata'] as const;

export interface Signature extends Omit<DetectorSpec['signatures'][number], 'id' | 'contentHex'> {
  readonly name: string;
  readonly content: string;
}

/** It has either a destination port or a detector. */
export interface TapService extends Document {
  readonly port_id: string | null;
  readonly detector: (typeof detectors)[number] | null;
  readonly default_signatures: boolean;
  readonly signatures: readonly Signature[];
}

export interface TapFlow extends Document {
  readonly tap_service_id: string;
  readonly source_port: string;
  readonly direction: Sources[number]['direction'];
}

export interface TapAlert extends Document, Omit<Detection, 'macs' | 'atMs'> {
  readonly tap_service_id: string;
  readonly detected_at: string;
  readonly port_id: string | null;
  readonly server_id: string | null;
}

export interface TapKinds {
  tap_service: TapService;
  tap_flow: TapFlow;
  tap_alert: TapAlert;
}

export const tapLookups = {
  tap_service: ({ port_id }: TapService) => ({ port_id }),
  tap_flow: ({ tap_service_id, source_port }: TapFlow) => ({ tap_service_id, source_port }),
  tap_alert: ({ tap_service_id }: TapAlert) => ({ tap_service_id }),
};

export const tapNotFound = {
  tap_service: ['tap-service-not-found', (id: string) => `Tap Service ${id} does not exist`],
  tap_flow: ['tap-flow-not-found', (id: string) => `Tap Flow ${id} does not exist`],
  tap_alert: ['resource-not-found', (id: string) => `Alert ${id} does not exist`],
} as const;

export const tapResource = <K extends keyof TapKinds>(kind: K) => ({
  kind,
  member: kind,
  rule: kind,
  collection: `${kind}s`,
  path: `/v2.0/taas/${kind}s`,
  indexed: {},
});

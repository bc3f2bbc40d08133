/** Types of usage records. */
export const usedKinds = [
  'server',
  'volume',
  'snapshot',
  'backup',
  'image',
  'firewall',
  'tap',
  'vpn',
  'floating-ip',
  'load-balancer',
  'object-storage',
  'object-traffic',
  'network-traffic',
] as const;
export type UsedKind = (typeof usedKinds)[number];

/** These kinds are counted amounts, so their duration is irrelevant. */
export const isCounted = ({ kind }: Pick<Span, 'kind'>): boolean => kind.endsWith('-traffic');

/** An interval in which a resource did not change. */
export interface Span {
  readonly kind: UsedKind;
  readonly resource_id: string;
  readonly project_id: string;
  readonly facts: Readonly<Record<string, string | number | boolean>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly from: string;
  readonly to: string | null;
}

export interface Period {
  readonly start: Date;
  readonly end: Date;
}

/** The address of every page that exists in an empty cloud. */
export const pages: readonly string[] = [
  '',
  ...`buckets volumes shares servers servers?new images stacks networks security-groups floating-ips access access/iam
  access/all firewalls detection vpn load-balancers account secrets projects users activity alarms usage costs costs?new machines machines/load machines/log requests bare-metal flavors audit`.split(
    /\s+/,
  ),
];

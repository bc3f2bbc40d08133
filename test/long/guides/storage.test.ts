/** The guides to objects, volumes, images and quotas. */
// @covers docs/user docs/operator
// @needs root guest awscli curl jq libnbd-bin openssl python3-boto3 python3-swiftclient rclone python3-openstackclient

import { testGuides, waitForGuestImage } from './run-guides.ts';

const statusOf = (url: string) => `curl -s -o /dev/null -w 'status %{http_code}' ${url}`;

testGuides(
  {
    'user/s3.md': {
      after: statusOf('$AWS_ENDPOINT_URL/photos/hello.txt'),
      prints: ['copies/hello.txt', /(Hello, Pileus.*){3}/s, 'SecretAccessKey', 'status 403'],
    },
    'user/swift.md': {
      after: statusOf('$account/documents/report.txt'),
      prints: [/(Quarterly report.*){3}/s, 'status 401'],
    },
    'operator/erasure-coding.md': { prints: ['X-Storage-Policy: cold'] },
    'user/images.md': { before: waitForGuestImage, prints: [/^active$/m] },
    'user/volumes.md': { prints: [/^2147483648$/m] },
    'user/cinder.md': {
      before: `${waitForGuestImage}
      openstack --os-compute-api-version 2.37 server create --image pileus-guest --flavor m1.tiny --nic none --wait web`,
      prints: [/^20$/m, /^nbd:\/\//m],
    },
    'user/volume-recovery.md': {
      after: 'openstack volume show -f value -c name -c status db-earlier',
      prints: ['db-earlier\navailable', 'tuesday'],
    },
    'operator/quotas.md': {
      after: `openstack quota show research
      swift post --meta Quota-Bytes:1 scratch
      aws --endpoint-url $AWS_ENDPOINT_URL s3 cp data/settings.yaml s3://scratch/ 2>&1 || echo refused`,
      prints: [/gigabytes +\| +200/, /cores +\| +8/, '100 GiB', /quota.*refused/is],
    },
  },
  'network: { backend: none }\nproxy: { erasurePolicies: cold=2+1, classPolicies: GLACIER_IR=cold }',
);

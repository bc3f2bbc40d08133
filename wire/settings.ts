/** Settings of the connections between nodes. */
import { declareSettings, type SettingsOf } from '#common';

export const wireSettings = declareSettings({
  transport: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'framed', 'grpc'],
    about:
      'Protocol between nodes. `auto` uses gRPC for listings and control calls, a framed connection for blobs, and either for rows. It works with nodes of any setting. `framed` and `grpc` use only that transport.',
  },
  connectionsMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 100_000,
    about: 'Maximum number of connections from other nodes. Further connections are closed.',
  },
  callTimeoutMs: {
    type: 'integer',
    default: 20_000,
    min: 10,
    max: 600_000,
    about: 'Timeout of a request to another node.',
  },
  inFlightMax: {
    type: 'integer',
    default: 4096,
    min: 1,
    max: 1_000_000,
    about:
      'Maximum number of requests in flight per connection. At the limit a client fails requests as `busy`, and a server stops reading.',
  },
  pendingBytesMax: {
    type: 'integer',
    default: 33_554_432,
    min: 1_048_576,
    max: 4_294_967_296,
    about:
      'Maximum unsent bytes per connection. At the limit a client fails requests as `busy`, and a server stops reading.',
  },
  batchBytesMax: {
    type: 'integer',
    default: 262_144,
    min: 4096,
    max: 4_194_304,
    about: 'Size at which a batch of frames is sent immediately.',
  },
  blobWindowBytes: {
    type: 'integer',
    default: 1_048_576,
    min: 65_536,
    max: 67_108_864,
    about:
      'Maximum unacknowledged bytes per blob write. It grows up to eightfold with the round trip to the node, or with the speed of the link.',
  },
  blobWritersMax: {
    type: 'integer',
    default: 1024,
    min: 1,
    max: 100_000,
    about: 'Maximum number of concurrent blob writes per connection.',
  },
  flowWindowBytes: {
    type: 'integer',
    default: 4_194_304,
    min: 65_535,
    max: 67_108_864,
    about:
      'HTTP/2 flow control window of a connection and its streams. A small window slows uploads.',
  },
  receiveBufferBytes: {
    type: 'integer',
    default: 8_388_608,
    min: 0,
    max: 1_073_741_824,
    about:
      "Size of each connection's buffer pool for blobs and rows that are read from another node.",
  },
  keepaliveMs: {
    type: 'integer',
    default: 5000,
    min: 100,
    max: 600_000,
    about:
      'Keepalive interval. A connection that does not respond within another interval is closed.',
  },
  heartbeatMs: {
    type: 'integer',
    default: 1000,
    min: 20,
    max: 600_000,
    about:
      'Heartbeat interval. A node that is silent for 2.5 intervals is reported as down, and requests avoid it.',
  },
  reconnectMs: {
    type: 'integer',
    default: 50,
    min: 1,
    max: 60_000,
    about: 'Initial delay before reconnecting. It doubles while the node is unreachable.',
  },
  reconnectMsMax: {
    type: 'integer',
    default: 1000,
    min: 1,
    max: 600_000,
    about: 'Maximum delay before reconnecting.',
  },
  handshakeMs: {
    type: 'integer',
    default: 5000,
    min: 10,
    max: 60_000,
    about: 'Timeout of the handshake between nodes.',
  },
});

export type WireSettings = SettingsOf<typeof wireSettings>;

/** With `PILEUS_TEST_NODE_HTTP=1` all requests of these tests are read by Node's parser, ordinary ones too. */
export const isNodeOnly = process.env.PILEUS_TEST_NODE_HTTP === '1';

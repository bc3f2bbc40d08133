/** `PILEUS_TEST_NODE_HTTP=1` disables the HTTP fast path in these tests. */
export const isNodeOnly = process.env.PILEUS_TEST_NODE_HTTP === '1';

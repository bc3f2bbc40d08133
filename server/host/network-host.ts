/** Moved. */
export { prepareNetworkHost } from '#cloud/network/machine/requirements';

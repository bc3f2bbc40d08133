/** The addresses of a bucket's website, as the command and the dashboard print them. */
import { Failure } from '#common';
import { type BaseAddress, firstSitePortOf, movedAddressOf } from '#membership/ports';
import { isWithoutAddress, labelOf, siteUrls } from '#proxy';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';
import type { Settings } from '../../settings.ts';

interface Parts {
  readonly baseAddress: BaseAddress;
  readonly settings: Pick<Settings, 'api' | 's3'>;
  readonly objects: Pick<ObjectStore, 'sites'>;
}

/** A site without an address gets `/~BUCKET/`, which answers with the cause and the remedy. */
export async function websiteUrls(
  { baseAddress, settings: { api, s3 }, objects }: Parts,
  { account, container }: { readonly account: string; readonly container: string },
  endpoint: string,
): Promise<string[]> {
  const url = URL.parse(endpoint);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    const message =
      'The endpoint is not a URL. Give the address of S3, such as http://10.0.0.1:8081';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const names = { label: labelOf(container), domains: s3.websiteDomains };
  try {
    return await siteUrls({ api: 's3', account, container, ...names }, url, {
      ...movedAddressOf(baseAddress, 's3', api),
      isTls: api.tls,
      firstSitePort: firstSitePortOf(baseAddress.portBase),
      slotOf: (site) => objects.sites.ensure(site),
    });
  } catch (error) {
    if (!isWithoutAddress(error)) throw error;
    return [`${endpoint}/~${encodeURIComponent(container)}/`];
  }
}

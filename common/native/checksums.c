/*
 * Multi-buffer MD5 and SHA-256, and CRC32C and CRC64NVME by carry-less multiplication, for x86-64.
 *
 * The library is optional: build.ts compiles it, and native-checksums.ts calls it. It allocates nothing and writes no
 * global after loading, so any thread may call it. Instructions beyond SSE2 appear only in functions with a `target`
 * attribute, which run only if `pileus_features` reports them.
 */
#include <cpuid.h>
#include <immintrin.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define INLINE static inline __attribute__((always_inline))
#define CLMUL __attribute__((target("pclmul")))
#define WIDE_CLMUL __attribute__((target("pclmul,avx2,vpclmulqdq")))
#define AVX2 __attribute__((target("avx2")))
/* Only for rotations and ternary logic on 256 bits. Wider vectors would lower the clock rate. */
#define AVX512 __attribute__((target("avx2,avx512f,avx512vl")))

enum { HAS_CLMUL = 1, HAS_AVX2 = 2, HAS_WIDE_CLMUL = 4, HAS_AVX512 = 8, HAS_SHA = 16 };

/* From the OpenSSL in Node.js. `SHA256_CTX` is 28 words, and starts with the state. */
extern int SHA256_Update(uint32_t context[28], const void *data, size_t bytes) __attribute__((weak));

uint32_t pileus_features(void) {
  __builtin_cpu_init();
  uint32_t features = 0;
  if (__builtin_cpu_supports("pclmul")) features |= HAS_CLMUL;
  if (__builtin_cpu_supports("avx2")) features |= HAS_AVX2;
  if (features == (HAS_CLMUL | HAS_AVX2) && __builtin_cpu_supports("vpclmulqdq")) features |= HAS_WIDE_CLMUL;
  if (__builtin_cpu_supports("avx512vl")) features |= HAS_AVX512;
  unsigned a, b, c, d;
  if (__get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & bit_SHA)) features |= HAS_SHA;
  return features;
}

/*
 * CRCs. Bits are reflected: bit i of a register is the coefficient of x^(63-i). CRC32C is computed as the 64-bit CRC
 * of its polynomial times x^32, whose register is the 32-bit one with zeroes above it.
 *
 * Folding replaces 16 bytes by 16 others, further on in the message, that leave the same remainder. The last 16 bytes
 * and the tail go through a table.
 */

struct crc {
  uint64_t table[256];
  /* Multipliers of the low and the high half, to move them so many bytes ahead. */
  uint64_t by16[2], by64[2], by128[2];
};

static struct crc castagnoli, nvme;

static uint64_t times_x(uint64_t value, unsigned power, uint64_t polynomial) {
  while (power-- > 0) value = (value >> 1) ^ (value & 1 ? polynomial : 0);
  return value;
}

/* The product of two reflected values comes out multiplied by x, hence the powers less one. */
static void set_multipliers(uint64_t pair[2], unsigned bytes, uint64_t polynomial) {
  const uint64_t one = UINT64_C(1) << 63;
  pair[0] = times_x(one, 8 * bytes + 63, polynomial);
  pair[1] = times_x(one, 8 * bytes - 1, polynomial);
}

static void prepare_crc(struct crc *crc, uint64_t polynomial) {
  for (unsigned byte = 0; byte < 256; byte++) crc->table[byte] = times_x(byte, 8, polynomial);
  set_multipliers(crc->by16, 16, polynomial);
  set_multipliers(crc->by64, 64, polynomial);
  set_multipliers(crc->by128, 128, polynomial);
}

__attribute__((constructor)) static void prepare_crcs(void) {
  prepare_crc(&castagnoli, UINT64_C(0x82f63b78));
  prepare_crc(&nvme, UINT64_C(0x9a6c9329ac4bc9b5));
}

static uint64_t by_table(const struct crc *crc, uint64_t state, const uint8_t *data, size_t bytes) {
  for (size_t at = 0; at < bytes; at++) state = crc->table[(uint8_t)state ^ data[at]] ^ (state >> 8);
  return state;
}

INLINE __m128i load16(const void *from) { return _mm_loadu_si128(from); }
INLINE AVX2 __m256i load32(const void *from) { return _mm256_loadu_si256(from); }

INLINE CLMUL __m128i fold16(__m128i value, __m128i by, __m128i onto) {
  return _mm_clmulepi64_si128(value, by, 0x00) ^ _mm_clmulepi64_si128(value, by, 0x11) ^ onto;
}

INLINE WIDE_CLMUL __m256i fold32(__m256i value, __m256i by, __m256i onto) {
  return _mm256_clmulepi64_epi128(value, by, 0x00) ^ _mm256_clmulepi64_epi128(value, by, 0x11) ^ onto;
}

/* Data from a disk is in no cache, and the processor does not prefetch across pages. */
INLINE void prefetch_next_page(const uint8_t *at) { _mm_prefetch((const char *)((uintptr_t)at + 4096), _MM_HINT_T1); }

/* Folds the register and a positive multiple of 64 bytes into 16 bytes. */
static CLMUL __m128i fold_narrow(const struct crc *crc, uint64_t state, const uint8_t *data, size_t bytes) {
  const __m128i by = load16(crc->by64), next = load16(crc->by16);
  __m128i a = load16(data) ^ _mm_cvtsi64_si128((int64_t)state);
  __m128i b = load16(data + 16), c = load16(data + 32), d = load16(data + 48);
  for (size_t at = 64; at < bytes; at += 64) {
    prefetch_next_page(data + at);
    a = fold16(a, by, load16(data + at));
    b = fold16(b, by, load16(data + at + 16));
    c = fold16(c, by, load16(data + at + 32));
    d = fold16(d, by, load16(data + at + 48));
  }
  return fold16(fold16(fold16(a, next, b), next, c), next, d);
}

/* The same for a positive multiple of 128 bytes. */
static WIDE_CLMUL __m128i fold_wide(const struct crc *crc, uint64_t state, const uint8_t *data, size_t bytes) {
  const __m256i by = _mm256_broadcastsi128_si256(load16(crc->by128));
  __m256i a = load32(data) ^ _mm256_set_epi64x(0, 0, 0, (int64_t)state);
  __m256i b = load32(data + 32), c = load32(data + 64), d = load32(data + 96);
  for (size_t at = 128; at < bytes; at += 128) {
    prefetch_next_page(data + at);
    prefetch_next_page(data + at + 64);
    a = fold32(a, by, load32(data + at));
    b = fold32(b, by, load32(data + at + 32));
    c = fold32(c, by, load32(data + at + 64));
    d = fold32(d, by, load32(data + at + 96));
  }
  const __m256i rest[] = {a, b, c, d};
  __m128i folded = load16(rest);
  for (size_t at = 16; at < sizeof rest; at += 16)
    folded = fold16(folded, load16(crc->by16), load16((const uint8_t *)rest + at));
  return folded;
}

static CLMUL uint64_t advance_crc(const struct crc *crc, uint64_t state, const uint8_t *data, size_t bytes, uint32_t features) {
  if (bytes < 128) return by_table(crc, state, data, bytes);
  size_t at = bytes - bytes % 128;
  __m128i folded = features & HAS_WIDE_CLMUL ? fold_wide(crc, state, data, at) : fold_narrow(crc, state, data, at);
  for (; bytes - at >= 16; at += 16) folded = fold16(folded, load16(crc->by16), load16(data + at));
  return by_table(crc, by_table(crc, 0, (const uint8_t *)&folded, 16), data + at, bytes - at);
}

/* These need HAS_CLMUL. `features` is what `pileus_features` returned, or a part of it. */
uint32_t pileus_crc32c(const uint8_t *data, size_t bytes, uint32_t before, uint32_t features) {
  return ~(uint32_t)advance_crc(&castagnoli, (uint32_t)~before, data, bytes, features);
}

enum { CRC_BLOCK_BYTES = 65536, CRC_STREAMS = 4 };

/* Several streams hide the latency of the instruction, and that of memory. Every processor with PCLMULQDQ has it. */
static __attribute__((target("sse4.2"))) void sum_streams(const uint8_t *data, uint8_t *sums) {
  uint64_t states[CRC_STREAMS] = {UINT32_MAX, UINT32_MAX, UINT32_MAX, UINT32_MAX};
  for (size_t at = 0; at < CRC_BLOCK_BYTES; at += 64) {
#pragma GCC unroll 4
    for (int stream = 0; stream < CRC_STREAMS; stream++) {
      const uint8_t *line = data + stream * CRC_BLOCK_BYTES + at;
      _mm_prefetch((const char *)((uintptr_t)line + 2048), _MM_HINT_T0);
#pragma GCC unroll 8
      for (int offset = 0; offset < 64; offset += 8) {
        uint64_t word;
        memcpy(&word, line + offset, 8);
        states[stream] = _mm_crc32_u64(states[stream], word);
      }
    }
  }
  for (int stream = 0; stream < CRC_STREAMS; stream++) {
    const uint32_t sum = ~(uint32_t)states[stream];
    memcpy(sums + 4 * stream, &sum, 4);
  }
}

/* Writes the CRC32C of each block to `sums`, in four bytes. The last block may be shorter. */
void pileus_crc32c_blocks(const uint8_t *data, size_t bytes, uint8_t *sums, uint32_t features) {
  const size_t stride = CRC_STREAMS * CRC_BLOCK_BYTES;
  size_t at = 0;
  if (!(features & HAS_WIDE_CLMUL))
    for (; bytes - at >= stride; at += stride, sums += 4 * CRC_STREAMS) sum_streams(data + at, sums);
  for (; at < bytes; at += CRC_BLOCK_BYTES, sums += 4) {
    const uint32_t sum = pileus_crc32c(data + at, bytes - at < CRC_BLOCK_BYTES ? bytes - at : CRC_BLOCK_BYTES, 0, features);
    memcpy(sums, &sum, 4);
  }
}

void pileus_crc64(const uint8_t *data, size_t bytes, uint32_t sum[2], uint32_t features) {
  const uint64_t after = ~advance_crc(&nvme, ~((uint64_t)sum[1] << 32 | sum[0]), data, bytes, features);
  sum[0] = (uint32_t)after;
  sum[1] = (uint32_t)(after >> 32);
}

/*
 * MD5 (RFC 1321). Each step needs the result of the one before, so one body leaves most of the processor idle. A vector
 * holds the same word of eight bodies, and the steps of two vectors overlap.
 */

enum { BLOCK_BYTES = 64, VECTOR_LANES = 8, LANES_MAX = 16 };

typedef uint32_t vector __attribute__((vector_size(32)));

/* floor(2^32 * |sin(step + 1)|) */
static const uint32_t sines[64] = {
  0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
  0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
  0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
  0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
  0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
  0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
  0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
  0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
};
static const int rotations[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};

INLINE int word_of(int step) {
  static const int first[4] = {0, 1, 5, 0}, stride[4] = {1, 5, 3, 7};
  return (first[step / 16] + stride[step / 16] * step) % 16;
}

/*
 * One step on `state`, four scalars or four vectors. Everything that does not need b, the newest word, is added first.
 * The empty asm statement keeps the compiler from reordering those additions onto the critical path.
 */
#define STEP(type, in_register, state, step, word)                                        \
  do {                                                                                    \
    const type b = (state)[1], c = (state)[2], d = (state)[3];                            \
    const int round = (step) / 16, bits = rotations[round][(step) % 4];                   \
    type sum = (state)[0] + (word) + sines[step];                                         \
    type early = round == 3 ? ~d : c ^ d;                                                 \
    if (round == 1) sum += c & ~d;                                                        \
    __asm__("" : in_register(sum));                                                       \
    if (round != 1) __asm__("" : in_register(early));                                     \
    sum += round == 0 ? d ^ (b & early) : round == 1 ? b & d : round == 2 ? b ^ early : c ^ (b | early); \
    (state)[0] = d;                                                                       \
    (state)[1] = b + (sum << bits | sum >> (32 - bits));                                  \
    (state)[2] = b;                                                                       \
    (state)[3] = c;                                                                       \
  } while (0)

static __attribute__((noinline)) void hash_one(uint32_t state[4], const uint8_t *data, size_t blocks) {
  for (; blocks > 0; blocks--, data += BLOCK_BYTES) {
    uint32_t now[4] = {state[0], state[1], state[2], state[3]};
#pragma GCC unroll 64
    for (int step = 0; step < 64; step++) {
      uint32_t word;
      memcpy(&word, data + 4 * word_of(step), 4);
      STEP(uint32_t, "+r", now, step, word);
    }
    for (int word = 0; word < 4; word++) state[word] += now[word];
  }
}

/* Two scalar lanes overlap their steps, and finish sooner than a vector. */
static __attribute__((noinline)) void hash_two(uint32_t states[][4], const uint8_t *const data[], size_t blocks) {
  const uint8_t *first = data[0], *second = data[1];
  for (; blocks > 0; blocks--, first += BLOCK_BYTES, second += BLOCK_BYTES) {
    uint32_t now[2][4];
    memcpy(now, states, sizeof now);
#pragma GCC unroll 64
    for (int step = 0; step < 64; step++) {
      uint32_t words[2];
      memcpy(&words[0], first + 4 * word_of(step), 4);
      STEP(uint32_t, "+r", now[0], step, words[0]);
      memcpy(&words[1], second + 4 * word_of(step), 4);
      STEP(uint32_t, "+r", now[1], step, words[1]);
    }
#pragma GCC unroll 8
    for (int word = 0; word < 8; word++) states[word / 4][word % 4] += now[word / 4][word % 4];
  }
}

/* Transposes: the four words at `at` of eight lanes become four vectors. */
INLINE AVX2 void gather_words(vector words[4], const uint8_t *const data[VECTOR_LANES], size_t at) {
  __m256i rows[4];
#pragma GCC unroll 4
  for (int lane = 0; lane < 4; lane++)
    rows[lane] = _mm256_inserti128_si256(_mm256_castsi128_si256(load16(data[lane] + at)), load16(data[lane + 4] + at), 1);
  const __m256i low01 = _mm256_unpacklo_epi32(rows[0], rows[1]), high01 = _mm256_unpackhi_epi32(rows[0], rows[1]);
  const __m256i low23 = _mm256_unpacklo_epi32(rows[2], rows[3]), high23 = _mm256_unpackhi_epi32(rows[2], rows[3]);
  words[0] = (vector)_mm256_unpacklo_epi64(low01, low23);
  words[1] = (vector)_mm256_unpackhi_epi64(low01, low23);
  words[2] = (vector)_mm256_unpacklo_epi64(high01, high23);
  words[3] = (vector)_mm256_unpackhi_epi64(high01, high23);
}

/* `groups` is a constant, 1 or 2, so that every loop unrolls and the state stays in registers. */
INLINE AVX2 void hash_groups(const int groups, uint32_t states[][4], const uint8_t *const data[], size_t blocks) {
  vector before[2][4], now[2][4], words[2][16];
  for (int group = 0; group < groups; group++) {
    const uint8_t *rows[VECTOR_LANES];
    for (int lane = 0; lane < VECTOR_LANES; lane++) rows[lane] = (const uint8_t *)states[group * VECTOR_LANES + lane];
    gather_words(before[group], rows, 0);
  }
  for (size_t at = 0; at < blocks * BLOCK_BYTES; at += BLOCK_BYTES) {
#pragma GCC unroll 2
    for (int group = 0; group < groups; group++)
#pragma GCC unroll 4
      for (int word = 0; word < 4; word++) {
        gather_words(words[group] + 4 * word, data + group * VECTOR_LANES, at + 16 * word);
        now[group][word] = before[group][word];
      }
#pragma GCC unroll 64
    for (int step = 0; step < 64; step++) {
      /* Bodies have left the cache while they waited for company. A prefetch beyond their end is harmless. */
      if (step % 4 == 0 && step / 4 < groups * VECTOR_LANES) _mm_prefetch((const char *)((uintptr_t)data[step / 4] + at + 256), _MM_HINT_T1);
#pragma GCC unroll 2
      for (int group = 0; group < groups; group++) STEP(vector, "+x", now[group], step, words[group][word_of(step)]);
    }
#pragma GCC unroll 8
    for (int word = 0; word < 4 * groups; word++) before[word / 4][word % 4] += now[word / 4][word % 4];
  }
  for (int lane = 0; lane < groups * VECTOR_LANES; lane++)
    for (int word = 0; word < 4; word++) states[lane][word] = before[lane / VECTOR_LANES][word][lane % VECTOR_LANES];
}

static AVX2 void hash_eight(uint32_t states[][4], const uint8_t *const data[], size_t blocks) { hash_groups(1, states, data, blocks); }
static AVX2 void hash_sixteen(uint32_t states[][4], const uint8_t *const data[], size_t blocks) { hash_groups(2, states, data, blocks); }
static AVX512 void hash_eight_512(uint32_t states[][4], const uint8_t *const data[], size_t blocks) { hash_groups(1, states, data, blocks); }
static AVX512 void hash_sixteen_512(uint32_t states[][4], const uint8_t *const data[], size_t blocks) { hash_groups(2, states, data, blocks); }

/* SHA-256 (FIPS 180-4). Eight lanes take less time than two bodies do without SHA instructions. */

/* The first 32 bits of the fractions of the cube roots of the first primes. */
static const uint32_t cube_roots[64] = {
  0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
  0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
  0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
  0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
  0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
  0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
  0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
  0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

/* Truth tables of three inputs. */
enum { PARITY = 0x96, CHOICE = 0xca, MAJORITY = 0xe8 };
#define LOGIC(table, x, y, z) (vector) _mm256_ternarylogic_epi32((__m256i)(x), (__m256i)(y), (__m256i)(z), table)
#define RIGHT(x, bits) _mm256_ror_epi32((__m256i)(x), bits)

static AVX512 void sha256_eight(uint32_t states[][8], const uint8_t *const data[], size_t blocks) {
  const __m256i big_endian = _mm256_broadcastsi128_si256(_mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203));
  vector before[8], words[16];
  for (int lane = 0; lane < VECTOR_LANES; lane++)
    for (int word = 0; word < 8; word++) before[word][lane] = states[lane][word];
  for (size_t at = 0; at < blocks * BLOCK_BYTES; at += BLOCK_BYTES) {
#pragma GCC unroll 4
    for (int word = 0; word < 16; word += 4) gather_words(words + word, data, at + 4 * word);
    vector a = before[0], b = before[1], c = before[2], d = before[3], e = before[4], f = before[5], g = before[6], h = before[7];
#pragma GCC unroll 64
    for (int step = 0; step < 64; step++) {
      vector *const word = &words[step % 16];
      const vector far = words[(step + 1) % 16], near = words[(step + 14) % 16];
      if (step < 16) *word = (vector)_mm256_shuffle_epi8((__m256i)*word, big_endian);
      else *word += LOGIC(PARITY, RIGHT(far, 7), RIGHT(far, 18), far >> 3) + words[(step + 9) % 16] + LOGIC(PARITY, RIGHT(near, 17), RIGHT(near, 19), near >> 10);
      const vector first = h + *word + cube_roots[step] + LOGIC(CHOICE, e, f, g) + LOGIC(PARITY, RIGHT(e, 6), RIGHT(e, 11), RIGHT(e, 25));
      const vector second = LOGIC(MAJORITY, a, b, c) + LOGIC(PARITY, RIGHT(a, 2), RIGHT(a, 13), RIGHT(a, 22));
      h = g, g = f, f = e, e = d + first, d = c, c = b, b = a, a = first + second;
    }
    before[0] += a, before[1] += b, before[2] += c, before[3] += d, before[4] += e, before[5] += f, before[6] += g, before[7] += h;
  }
  for (int lane = 0; lane < VECTOR_LANES; lane++)
    for (int word = 0; word < 8; word++) states[lane][word] = before[word][lane];
}

static void sha256_one(uint32_t state[8], const uint8_t *data, size_t blocks) {
  uint32_t context[28] = {0};
  memcpy(context, state, 32);
  SHA256_Update(context, data, blocks * BLOCK_BYTES);
  memcpy(state, context, 32);
}

/* A lane's position in its pieces. */
struct cursor {
  const uint8_t *const *piece;
  const uint32_t *length;
  size_t offset;
  /* A block that spans pieces. */
  uint8_t joined[BLOCK_BYTES];
};

static size_t left_in_piece(struct cursor *cursor) {
  for (; cursor->offset == *cursor->length; cursor->offset = 0) cursor->piece++, cursor->length++;
  return *cursor->length - cursor->offset;
}

static const uint8_t *take_blocks(struct cursor *cursor, size_t blocks) {
  if (left_in_piece(cursor) >= BLOCK_BYTES) {
    const uint8_t *start = *cursor->piece + cursor->offset;
    cursor->offset += blocks * BLOCK_BYTES;
    return start;
  }
  for (size_t at = 0; at < BLOCK_BYTES; at++) {
    left_in_piece(cursor);
    cursor->joined[at] = (*cursor->piece)[cursor->offset++];
  }
  return cursor->joined;
}

/*
 * Advances the lanes by `blocks` each. `states` has room for the most lanes of the hash. The bytes of a lane are in
 * `pieces`, with their `lengths`, from index `firsts[lane]` on, and the caller guarantees that there are enough.
 */
static void advance_lanes(int is_sha256, void *states, uint32_t lanes, const uint8_t *const pieces[], const uint32_t lengths[], const uint32_t firsts[], size_t blocks, uint32_t features) {
  struct cursor cursors[LANES_MAX];
  const uint8_t *data[LANES_MAX];
  for (uint32_t lane = 0; lane < lanes; lane++) {
    cursors[lane].piece = pieces + firsts[lane];
    cursors[lane].length = lengths + firsts[lane];
    cursors[lane].offset = 0;
  }
  while (blocks > 0) {
    size_t run = blocks;
    for (uint32_t lane = 0; lane < lanes; lane++) {
      const size_t whole = left_in_piece(&cursors[lane]) / BLOCK_BYTES;
      if (whole < run) run = whole > 0 ? whole : 1;
    }
    /* Unused lanes hash the first one's bytes, and their result is ignored. */
    for (uint32_t lane = 0; lane < LANES_MAX; lane++) data[lane] = lane < lanes ? take_blocks(&cursors[lane], run) : data[0];
    if (is_sha256 && lanes == 1 && SHA256_Update) sha256_one(states, data[0], run);
    else if (is_sha256) sha256_eight(states, data, run);
    else if (lanes == 1) hash_one(states, data[0], run);
    else if (lanes == 2) hash_two(states, data, run);
    else if (lanes <= VECTOR_LANES) (features & HAS_AVX512 ? hash_eight_512 : hash_eight)(states, data, run);
    else (features & HAS_AVX512 ? hash_sixteen_512 : hash_sixteen)(states, data, run);
    blocks -= run;
  }
}

/* Needs HAS_AVX2. */
void pileus_md5(uint32_t states[LANES_MAX][4], uint32_t lanes, const uint8_t *const pieces[], const uint32_t lengths[], const uint32_t firsts[], size_t blocks, uint32_t features) {
  advance_lanes(0, states, lanes, pieces, lengths, firsts, blocks, features);
}

/* Needs HAS_AVX512. */
void pileus_sha256(uint32_t states[VECTOR_LANES][8], uint32_t lanes, const uint8_t *const pieces[], const uint32_t lengths[], const uint32_t firsts[], size_t blocks, uint32_t features) {
  advance_lanes(1, states, lanes, pieces, lengths, firsts, blocks, features);
}

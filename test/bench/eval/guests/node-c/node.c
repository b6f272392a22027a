// SPDX-License-Identifier: Apache-2.0
//
// The filter that package eval measures, in C, over the records as abi/SPEC.md
// describes them. node.wasm is made of it:
//
//	go test ./test/bench/eval -run TestCGuest -update

#include <stdint.h>

#define IMPORT(name) __attribute__((import_module("berth"), import_name(name)))
#define EXPORT(name) __attribute__((export_name(name)))

IMPORT("intern") uint32_t intern(const char *text, uint32_t len);

typedef struct {
	uint32_t size;
	uint16_t point, phase;
	uint64_t cycle;
	int64_t now_ns;
	uint32_t strings_ptr, strings_len, pod_ptr, pod_len, nodes_ptr, nodes_len;
	uint32_t state, arg_ptr, arg_len, result_ptr, result_len, flags, cluster, group;
} frame;

typedef struct {
	uint32_t ptr, len, slot, flags;
	uint64_t version;
} node_ref;

typedef struct {
	uint32_t code, reasons_len, reasons_ptr, reserved;
} verdict;

typedef struct {
	uint32_t code, reasons_len, reasons_ptr, state, list_ptr, list_len, list_set;
	uint32_t items_len, payload_ptr, payload_len, next, flags;
	verdict items[];
} result;

typedef struct {
	uint32_t kind, size, sections, reserved, table[];
} record;

typedef struct {
	uint32_t count, stride;
	uint8_t entries[];
} list;

typedef struct {
	uint32_t key, value;
} pair;

typedef struct {
	uint32_t key, value, effect, pad;
	int64_t added;
} taint;

typedef struct {
	uint32_t key, op, value, effect;
	int64_t seconds;
} toleration;

typedef struct {
	uint32_t name, pad;
	int64_t request, non_zero_request, limit, overhead;
} pod_resource;

typedef struct {
	uint32_t name, pad;
	int64_t allocatable, capacity, requested, non_zero_requested;
} node_resource;

enum { pod_labels = 1, pod_resources = 4, pod_tolerations = 9 };
enum { node_labels = 1, node_taints = 3, node_resources = 5 };
enum { unschedulable = 2, unresolvable = 3 };
enum { any_effect = 0, prefer_no_schedule = 2, op_exists = 3, op_equal = 7 };

typedef struct {
	const char *text;
	uint32_t len;
} string_ref;

#define REASON(name, text) static const string_ref name = {text, sizeof text - 1}
REASON(other_pool, "the node is in another pool");
REASON(tainted, "the pod doesn't tolerate a taint");
REASON(no_cpu, "too little CPU is free");
REASON(no_memory, "too little memory is free");

#include "describe.h"

extern uint8_t __heap_base;
static uint32_t top;
static uint32_t pool, cpu, memory;

EXPORT("abi_version") uint32_t abi_version(void) { return 1 << 16; }

EXPORT("alloc") uint32_t alloc(uint32_t size) {
	if (top == 0)
		top = ((uint32_t)&__heap_base + 7) & ~7u;
	uint32_t at = top;
	top += (size + 7) & ~7u;
	uint32_t have = __builtin_wasm_memory_size(0);
	uint32_t want = (top + 0xffff) >> 16;
	if (want > have && __builtin_wasm_memory_grow(0, want - have) == (uint32_t)-1)
		__builtin_trap();
	return at;
}

// What the host gives back isn't used again: it keeps its blocks.
EXPORT("free") void release(uint32_t at) { (void)at; }

EXPORT("describe") uint32_t describe(const frame *f) {
	result *r = (result *)f->result_ptr;
	r->code = 0;
	r->payload_ptr = (uint32_t)description;
	r->payload_len = sizeof description;
	return 0;
}

static const list none;

static const list *section(const record *rec, int index) {
	uint32_t offset = rec->table[index];
	return offset ? (const list *)((const uint8_t *)rec + offset) : &none;
}

// find looks for the entry whose first field is id; entries are sorted by it.
static const void *find(const record *rec, int index, uint32_t id) {
	const list *l = section(rec, index);
	uint32_t lo = 0, hi = l->count;
	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;
		const uint8_t *at = l->entries + mid * l->stride;
		uint32_t k = *(const uint32_t *)at;
		if (k == id)
			return at;
		if (k < id)
			lo = mid + 1;
		else
			hi = mid;
	}
	return 0;
}

static int64_t wants(const record *pod, uint32_t name) {
	const pod_resource *r = find(pod, pod_resources, name);
	return r ? r->request : 0;
}

static int64_t is_free(const record *node, uint32_t name) {
	const node_resource *r = find(node, node_resources, name);
	return r ? r->allocatable - r->requested : 0;
}

static int tolerated(const record *pod, const taint *t) {
	const list *l = section(pod, pod_tolerations);
	for (uint32_t i = 0; i < l->count; i++) {
		const toleration *o = (const toleration *)(l->entries + i * l->stride);
		if ((o->effect == any_effect || o->effect == t->effect) && (o->key == 0 || o->key == t->key) &&
		    (o->op == op_exists || (o->op == op_equal && o->value == t->value)))
			return 1;
	}
	return 0;
}

static void reject(verdict *v, uint32_t code, const string_ref *reason) {
	v->code = code;
	v->reasons_len = 1;
	v->reasons_ptr = (uint32_t)reason;
}

static void judge(const record *pod, uint32_t want_pool, int64_t want_cpu, int64_t want_memory, const record *node, verdict *v) {
	const pair *label = find(node, node_labels, pool);
	if (!label || label->value != want_pool)
		return reject(v, unresolvable, &other_pool);
	const list *taints = section(node, node_taints);
	for (uint32_t i = 0; i < taints->count; i++) {
		const taint *t = (const taint *)(taints->entries + i * taints->stride);
		if (t->effect != prefer_no_schedule && !tolerated(pod, t))
			return reject(v, unresolvable, &tainted);
	}
	if (want_cpu > is_free(node, cpu))
		return reject(v, unschedulable, &no_cpu);
	if (want_memory > is_free(node, memory))
		return reject(v, unschedulable, &no_memory);
	v->code = 0;
}

EXPORT("filter") uint32_t filter(const frame *f) {
	if (!pool) {
		pool = intern("example.com/pool", 16);
		cpu = intern("cpu", 3);
		memory = intern("memory", 6);
	}
	const record *pod = (const record *)f->pod_ptr;
	const node_ref *nodes = (const node_ref *)f->nodes_ptr;
	result *r = (result *)f->result_ptr;
	const pair *label = find(pod, pod_labels, pool);
	uint32_t want_pool = label ? label->value : 0;
	int64_t want_cpu = wants(pod, cpu), want_memory = wants(pod, memory);
	for (uint32_t i = 0; i < f->nodes_len; i++)
		judge(pod, want_pool, want_cpu, want_memory, (const record *)nodes[i].ptr, &r->items[i]);
	r->items_len = f->nodes_len;
	r->code = 0;
	return 0;
}

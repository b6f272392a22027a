;; SPDX-License-Identifier: Apache-2.0
;;
;; A guest that fails at one point, in one way: config {"after": P, "at": P, "cause": N}.
;; Points are by number. Causes: 1 a trap, 2 out of fuel, 3 a bad result, 4 no memory:
;; after the point "after" it makes the host need memory, and gives none; 5 a trap
;; at the second pre_filter, by which the state of the first pod is lost.
(module
  (import "berth" "intern" (func $intern (param i32 i32) (result i32)))
  (memory (export "memory") 16)
  (global $after (mut i32) (i32.const -1))
  (global $at (mut i32) (i32.const -1))
  (global $cause (mut i32) (i32.const 0))
  (global $refuse (mut i32) (i32.const 0))
  (global $pods (mut i32) (i32.const 0))
  (global $scored (mut i32) (i32.const 0))
  (global $top (mut i32) (i32.const 16384)) ;; what alloc gives next
  (global $r (mut i32) (i32.const 0))       ;; the call's result

  ;; describe: {"name":"faulty","version":"1","minor":0,"points":["pre_enqueue","pre_filter","add_pod","remove_pod","filter","post_filter","pre_score","score","normalize_score","reserve","unreserve","permit","pre_bind_pre_flight","pre_bind","bind","post_bind"],"reads":["pod.annotations"],"normalize":"custom","schema":{"type":"object","properties":{"after":{"type":"integer"},"at":{"type":"integer"},"cause":{"type":"integer"}}}}
  (data (i32.const 1024) "\c0\03\00\00\00\00\00\00\06\00\00\00\07\00\00\00\18\00\00\00\00\00\00\00\c0\00\00\00\05\00\00\00\02\00\00\00\00\00\00\00\00\00\00\00\00\00\00\00\c5\00\00\00\04\00\00\00\04\00\00\00\06\00\00\00\c9\00\00\00\00\00\00\00\cf\00\00\00\09\00\00\00\04\00\00\00\06\00\00\00\d8\00\00\00\00\00\00\00\de\00\00\00\06\00\00\00\05\00\00\00\10\00\00\00\e8\00\00\00\00\00\00\00z\02\00\00\05\00\00\00\05\00\00\00\01\00\00\00\80\02\00\00\00\00\00\00\9f\02\00\00\06\00\00\00\06\00\00\00\02\00\00\00\a8\02\00\00\00\00\00\00\b5\03\00\00\07\00\00\00\04\00\00\00\01\00\00\00\bc\03\00\00\00\00\00\00minornamefaultynormalizecustompoints\00\00\00\00\04\00\00\00\0b\00\00\00\e8\01\00\00\00\00\00\00\04\00\00\00\0a\00\00\00\f3\01\00\00\00\00\00\00\04\00\00\00\07\00\00\00\fd\01\00\00\00\00\00\00\04\00\00\00\0a\00\00\00\04\02\00\00\00\00\00\00\04\00\00\00\06\00\00\00\0e\02\00\00\00\00\00\00\04\00\00\00\0b\00\00\00\14\02\00\00\00\00\00\00\04\00\00\00\09\00\00\00\1f\02\00\00\00\00\00\00\04\00\00\00\05\00\00\00(\02\00\00\00\00\00\00\04\00\00\00\0f\00\00\00-\02\00\00\00\00\00\00\04\00\00\00\07\00\00\00<\02\00\00\00\00\00\00\04\00\00\00\09\00\00\00C\02\00\00\00\00\00\00\04\00\00\00\06\00\00\00L\02\00\00\00\00\00\00\04\00\00\00\13\00\00\00R\02\00\00\00\00\00\00\04\00\00\00\08\00\00\00e\02\00\00\00\00\00\00\04\00\00\00\04\00\00\00m\02\00\00\00\00\00\00\04\00\00\00\09\00\00\00q\02\00\00\00\00\00\00pre_enqueuepre_filteradd_podremove_podfilterpost_filterpre_scorescorenormalize_scorereserveunreservepermitpre_bind_pre_flightpre_bindbindpost_bindreads\00\04\00\00\00\0f\00\00\00\90\02\00\00\00\00\00\00pod.annotationsschema\00\00\00\d8\02\00\00\0a\00\00\00\06\00\00\00\03\00\00\00\e8\02\00\00\00\00\00\00\ab\03\00\00\04\00\00\00\04\00\00\00\06\00\00\00\af\03\00\00\00\00\00\00properties\00\00\00\00\00\000\03\00\00\05\00\00\00\06\00\00\00\01\00\00\008\03\00\00\00\00\00\00[\03\00\00\02\00\00\00\06\00\00\00\01\00\00\00`\03\00\00\00\00\00\00\83\03\00\00\05\00\00\00\06\00\00\00\01\00\00\00\88\03\00\00\00\00\00\00after\00\00\00P\03\00\00\04\00\00\00\04\00\00\00\07\00\00\00T\03\00\00\00\00\00\00typeintegerat\00\00\00x\03\00\00\04\00\00\00\04\00\00\00\07\00\00\00|\03\00\00\00\00\00\00typeintegercause\a0\03\00\00\04\00\00\00\04\00\00\00\07\00\00\00\a4\03\00\00\00\00\00\00typeintegertypeobjectversion1\00\00\00")

  (func $put (param $at i32) (param $v i32)
    (i32.store (i32.add (global.get $r) (local.get $at)) (local.get $v)))
  (func (export "abi_version") (result i32) (i32.const 0x10000))
  (func (export "free") (param i32))
  (func (export "state_clone") (param i32) (result i32) (local.get 0))
  (func (export "cycle_end") (param i64))
  (func (export "alloc") (param $size i32) (result i32)
    (local $p i32)
    (if (global.get $refuse) (then (return (i32.const 0))))
    (local.set $p (global.get $top))
    (global.set $top (i32.add (local.get $p)
      (i32.and (i32.add (local.get $size) (i32.const 7)) (i32.const -8))))
    (local.get $p))

  (func (export "describe") (param $f i32) (result i32)
    (global.set $r (i32.load offset=60 (local.get $f)))
    (call $put (i32.const 0) (i32.const 0))
    (call $put (i32.const 32) (i32.const 1024))
    (call $put (i32.const 36) (i32.load (i32.const 1024)))
    (i32.const 0))
  (func (export "configure") (param $f i32) (result i32)
    (local $e i32)
    (global.set $r (i32.load offset=60 (local.get $f)))
    (call $put (i32.const 0) (i32.const 0))
    (local.set $e (i32.load offset=52 (local.get $f)))
    (local.set $e (i32.add (local.get $e) (i32.load offset=16 (local.get $e)))) ;; entries, by key
    (global.set $after (i32.load offset=16 (local.get $e)))
    (global.set $at (i32.load offset=40 (local.get $e)))
    (global.set $cause (i32.load offset=64 (local.get $e)))
    (call $need (i32.const 1))
    (i32.const 0))

  ;; after the point that the config names: strings that the next call must bring
  ;; along, more than the host has room for (but none yet at configure)
  (func $need (param $point i32)
    (local $i i32)
    (if (i32.ne (global.get $cause) (i32.const 4)) (then (return)))
    (if (i32.ne (global.get $after) (local.get $point)) (then (return)))
    (global.set $refuse (i32.const 1))
    (if (i32.eq (local.get $point) (i32.const 1)) (then (return)))
    (loop $l
      (i32.store (i32.const 8192) (local.get $i))
      (drop (call $intern (i32.const 8192) (i32.const 4000)))
      (local.set $i (i32.add (local.get $i) (i32.const 1)))
      (br_if $l (i32.lt_u (local.get $i) (i32.const 80)))))

  ;; items without reasons, of a size, with the code at an offset
  (func $accept (param $n i32) (param $size i32) (param $code i32)
    (local $i i32)
    (call $put (i32.const 28) (local.get $n))
    (block $done
      (loop $next
        (br_if $done (i32.ge_u (local.get $i) (local.get $n)))
        (call $put (i32.add (i32.add (i32.mul (local.get $i) (local.get $size)) (local.get $code)) (i32.const 48)) (i32.const 0))
        (local.set $i (i32.add (local.get $i) (i32.const 1)))
        (br $next))))

  (func $point (param $f i32) (result i32)
    (local $p i32)
    (local $n i32)
    (global.set $r (i32.load offset=60 (local.get $f)))
    (local.set $p (i32.load16_u offset=4 (local.get $f)))
    (local.set $n (i32.load offset=44 (local.get $f)))
    (call $put (i32.const 0) (i32.const 0))
    (if (i32.or (i32.eq (local.get $p) (i32.const 8)) (i32.eq (local.get $p) (i32.const 11))) (then
      (if (i32.eqz (local.get $n)) (then (return (i32.const 0)))))) ;; the probe
    (if (i32.eq (local.get $p) (i32.const 5)) (then
      (global.set $pods (i32.add (global.get $pods) (i32.const 1)))
      (if (i32.eq (global.get $cause) (i32.const 5)) (then
        (if (i32.eq (global.get $pods) (i32.const 2)) (then unreachable))
        (call $put (i32.const 12) (global.get $pods))))))
    (if (i32.eq (local.get $p) (global.get $at)) (then
      (if (i32.eq (global.get $cause) (i32.const 1)) (then unreachable))
      (if (i32.eq (global.get $cause) (i32.const 2)) (then (loop $l (br $l))))
      (if (i32.eq (global.get $cause) (i32.const 3)) (then (call $put (i32.const 0) (i32.const 99))))))
    (if (i32.eq (local.get $p) (i32.const 8)) (then (call $accept (local.get $n) (i32.const 16) (i32.const 0))))
    (if (i32.eq (local.get $p) (i32.const 11)) (then (call $accept (local.get $n) (i32.const 24) (i32.const 8))))
    ;; nothing to be done at post_filter, and the binding is left to others
    (if (i32.and (i32.eq (local.get $p) (i32.const 9)) (i32.ne (global.get $at) (i32.const 9))) (then (call $put (i32.const 0) (i32.const 2))))
    (if (i32.and (i32.eq (local.get $p) (i32.const 18)) (i32.ne (global.get $at) (i32.const 18))) (then (call $put (i32.const 0) (i32.const 5))))
    (if (i32.eq (local.get $p) (i32.const 11)) (then ;; both nodes, which are asked about one by one
      (global.set $scored (i32.add (global.get $scored) (local.get $n)))
      (if (i32.lt_u (global.get $scored) (i32.const 2)) (then (return (i32.const 0))))))
    (call $need (local.get $p))
    (i32.const 0))
  (export "pre_enqueue" (func $point))
  (export "pre_filter" (func $point))
  (export "add_pod" (func $point))
  (export "remove_pod" (func $point))
  (export "filter" (func $point))
  (export "post_filter" (func $point))
  (export "pre_score" (func $point))
  (export "score" (func $point))
  (export "normalize_score" (func $point))
  (export "reserve" (func $point))
  (export "unreserve" (func $point))
  (export "permit" (func $point))
  (export "pre_bind_pre_flight" (func $point))
  (export "pre_bind" (func $point))
  (export "bind" (func $point))
  (export "post_bind" (func $point)))

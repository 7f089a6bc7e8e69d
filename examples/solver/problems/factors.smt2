; Finds the two factors of 2021027.
(set-logic QF_BV)
(declare-const p (_ BitVec 16))
(declare-const q (_ BitVec 16))
(assert (= (bvmul ((_ zero_extend 16) p) ((_ zero_extend 16) q)) (_ bv2021027 32)))
(assert (bvult (_ bv1 16) p))
(assert (bvule p q))
(check-sat)

package main

const eachKernel = "BenchmarkScan/(SHA|AVX)"

// kernels is the suite for each kernel of the miner that this processor runs. The goals allow for processors with fewer
// vector units than that of the manual.
func kernels() suite {
	kernel := func(name string, least float64) row {
		return row{
			what: "mining: the kernel for " + name + " against a loop over Sum256 without SHA instructions, MH/s", run: "BenchmarkScan/" + name,
			result: "MH/s", reference: "Sum256-MH/s", ratio: "of-Sum256", min: least, needs: name,
		}
	}
	return suite{"./miner", eachKernel, "1s", []row{kernel("AVX2", 4), kernel("SHA", 5), kernel("AVX512", 12)}}
}

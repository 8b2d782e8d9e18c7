<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
    <modelVersion>4.0.0</modelVersion>
    <parent>
        <groupId>coop.sahkar</groupId>
        <artifactId>sahkar-parent</artifactId>
        <version>0.5.0</version>
    </parent>
    <artifactId>sahkar-worker</artifactId>
    <name>Sahkar worker</name>
    <description>llama.cpp through java.lang.foreign, prompts, the stage engine and the ring.</description>

    <properties>
        <!-- For which systems llama.cpp comes along: here, all, none, keep, or names as in src/main/natives/packages. -->
        <sahkar.natives>here</sahkar.natives>
        <!-- These tests generate and hash gigabytes of weights, and only C2 has intrinsics for SHA-256. The directives keep all other code in C1. -->
        <test.compiler>-XX:+UnlockDiagnosticVMOptions -XX:-DisplayVMOutput -XX:CompilerDirectivesFile=src/test/compiler-directives.json</test.compiler>
        <!-- Only the system stage, and .ci/campaign for ShardExactnessTest, bind the other-release execution. -->
        <other-release.phase>none</other-release.phase>
    </properties>

    <dependencies>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-model</artifactId>
        </dependency>
        <dependency>
            <groupId>de.kherud</groupId>
            <artifactId>llama</artifactId>
        </dependency>
        <dependency>
            <groupId>io.grpc</groupId>
            <artifactId>grpc-netty-shaded</artifactId>
        </dependency>
        <dependency>
            <groupId>io.micrometer</groupId>
            <artifactId>micrometer-registry-prometheus</artifactId>
        </dependency>
        <dependency>
            <groupId>com.github.oshi</groupId>
            <artifactId>oshi-core</artifactId>
        </dependency>
        <dependency>
            <groupId>com.offbynull.portmapper</groupId>
            <artifactId>portmapper</artifactId>
        </dependency>
        <dependency>
            <groupId>org.slf4j</groupId>
            <artifactId>slf4j-api</artifactId>
        </dependency>
        <dependency>
            <groupId>ch.qos.logback</groupId>
            <artifactId>logback-classic</artifactId>
            <scope>test</scope>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-proto</artifactId>
            <type>test-jar</type>
            <scope>test</scope>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-model</artifactId>
            <type>test-jar</type>
            <scope>test</scope>
        </dependency>
    </dependencies>
    <profiles>
        <profile>
            <id>built</id>
            <properties>
                <sahkar.natives>keep</sahkar.natives>
            </properties>
        </profile>
        <profile>
            <id>system</id>
            <properties>
                <other-release.phase>test</other-release.phase>
            </properties>
        </profile>
        <profile>
            <id>campaign</id>
            <properties>
                <test.compiler>-XX:TieredStopAtLevel=4</test.compiler>
            </properties>
        </profile>
        <!-- Two releases do not get on in one process: the other one's folder has the bits compared in a process more. -->
        <profile>
            <id>other-release</id>
            <activation>
                <property>
                    <name>env.sahkar_test_llamaV05</name>
                </property>
            </activation>
            <build>
                <plugins>
                    <plugin>
                        <groupId>org.apache.maven.plugins</groupId>
                        <artifactId>maven-surefire-plugin</artifactId>
                        <executions>
                            <execution>
                                <id>other-release</id>
                                <phase>${other-release.phase}</phase>
                                <goals>
                                    <goal>test</goal>
                                </goals>
                                <configuration>
                                    <!-- Most of these tests belong to the first stage, which the system stage's tags exclude. -->
                                    <groups>any() | none()</groups>
                                    <includes>
                                        <include>**/ShardExactnessTest.java</include>
                                        <include>**/LlamaStageTest.java</include>
                                    </includes>
                                    <systemPropertyVariables>
                                        <sahkar.test.llama>${env.sahkar_test_llamaV05}</sahkar.test.llama>
                                        <!-- Releases differ in how they are called, which few models show. -->
                                        <sahkar.test.oneOf>17</sahkar.test.oneOf>
                                    </systemPropertyVariables>
                                </configuration>
                            </execution>
                        </executions>
                    </plugin>
                </plugins>
            </build>
        </profile>
    </profiles>

    <build>
        <plugins>
            <plugin>
                <groupId>org.apache.maven.plugins</groupId>
                <artifactId>maven-antrun-plugin</artifactId>
                <version>3.2.0</version>
                <executions>
                    <!-- The tests here run with what comes along, and the distribution carries it. -->
                    <execution>
                        <id>natives</id>
                        <phase>generate-resources</phase>
                        <goals>
                            <goal>run</goal>
                        </goals>
                        <configuration>
                            <target>
                                <exec executable="sh" failonerror="true">
                                    <arg value="${project.basedir}/src/main/natives/bring.sh"/>
                                    <arg value="${project.basedir}/target/natives"/>
                                    <arg line="${sahkar.natives}"/>
                                </exec>
                            </target>
                        </configuration>
                    </execution>
                </executions>
            </plugin>
        </plugins>
    </build>
</project>

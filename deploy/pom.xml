<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
    <modelVersion>4.0.0</modelVersion>
    <parent>
        <groupId>coop.sahkar</groupId>
        <artifactId>sahkar-parent</artifactId>
        <version>0.5.0</version>
    </parent>
    <artifactId>sahkar-deploy</artifactId>
    <name>Sahkar deploy</name>
    <description>The distribution, and the tests of the command, the lab and whole pools.</description>

    <properties>
        <!-- The same folder for the quick build and for all others. -->
        <distribution>${project.basedir}/target/sahkar</distribution>
        <!-- ./sahkar needs the folder only, without the archive and the Debian package. -->
        <sahkar.withoutArchive>false</sahkar.withoutArchive>
        <!-- The build is several seconds faster without compression; pass gzip or xz for a release. -->
        <sahkar.debCompression>none</sahkar.debCompression>
        <sahkar.debArchitecture>amd64</sahkar.debArchitecture>
        <test.together>${test.pools}</test.together>
    </properties>

    <dependencies>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-cli</artifactId>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-lab</artifactId>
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
        <dependency>
            <groupId>com.tngtech.archunit</groupId>
            <artifactId>archunit-junit5</artifactId>
            <scope>test</scope>
        </dependency>
        <!-- Before the others: it needs the newest Kotlin library of them all. -->
        <dependency>
            <groupId>com.anthropic</groupId>
            <artifactId>anthropic-java</artifactId>
            <scope>test</scope>
        </dependency>
        <dependency>
            <groupId>com.openai</groupId>
            <artifactId>openai-java</artifactId>
            <scope>test</scope>
        </dependency>
        <dependency>
            <groupId>dev.langchain4j</groupId>
            <artifactId>langchain4j-open-ai</artifactId>
            <scope>test</scope>
        </dependency>
        <dependency>
            <groupId>tools.jackson.dataformat</groupId>
            <artifactId>jackson-dataformat-yaml</artifactId>
            <scope>test</scope>
        </dependency>
        <dependency>
            <groupId>org.testcontainers</groupId>
            <artifactId>testcontainers</artifactId>
            <scope>test</scope>
            <exclusions>
                <!-- It uses the distribution's copies (JNA as jna-jpms), and must not affect their versions. -->
                <exclusion>
                    <groupId>org.apache.commons</groupId>
                    <artifactId>commons-compress</artifactId>
                </exclusion>
                <exclusion>
                    <groupId>com.fasterxml.jackson.core</groupId>
                    <artifactId>jackson-annotations</artifactId>
                </exclusion>
                <exclusion>
                    <groupId>org.jetbrains</groupId>
                    <artifactId>annotations</artifactId>
                </exclusion>
                <exclusion>
                    <groupId>org.slf4j</groupId>
                    <artifactId>slf4j-api</artifactId>
                </exclusion>
                <exclusion>
                    <groupId>net.java.dev.jna</groupId>
                    <artifactId>jna</artifactId>
                </exclusion>
            </exclusions>
        </dependency>
        <!-- Knows the merge keys of compose files. -->
        <dependency>
            <groupId>org.yaml</groupId>
            <artifactId>snakeyaml</artifactId>
            <scope>test</scope>
        </dependency>
        <!-- It drives a browser with the machine's own Node.js. -->
        <dependency>
            <groupId>com.microsoft.playwright</groupId>
            <artifactId>playwright</artifactId>
            <scope>test</scope>
            <exclusions>
                <exclusion>
                    <groupId>com.microsoft.playwright</groupId>
                    <artifactId>driver-bundle</artifactId>
                </exclusion>
            </exclusions>
        </dependency>
        <!-- For the script in it, which looks for what keeps people out of a page. -->
        <dependency>
            <groupId>com.deque.html.axe-core</groupId>
            <artifactId>playwright</artifactId>
            <scope>test</scope>
            <exclusions>
                <exclusion>
                    <groupId>*</groupId>
                    <artifactId>*</artifactId>
                </exclusion>
            </exclusions>
        </dependency>
        <dependency>
            <groupId>com.networknt</groupId>
            <artifactId>json-schema-validator</artifactId>
            <scope>test</scope>
        </dependency>
    </dependencies>

    <profiles>
        <!-- The Debian package contains the llama.cpp of the machine that builds it. -->
        <profile>
            <id>arm64</id>
            <activation>
                <os>
                    <arch>aarch64</arch>
                </os>
            </activation>
            <properties>
                <sahkar.debArchitecture>arm64</sahkar.debArchitecture>
            </properties>
        </profile>
        <!-- Leaves the distribution as it is; see the parent's profile. -->
        <profile>
            <id>built</id>
            <properties>
                <sahkar.built>true</sahkar.built>
                <sahkar.withoutArchive>true</sahkar.withoutArchive>
                <assembly.skipAssembly>true</assembly.skipAssembly>
            </properties>
        </profile>
    </profiles>

    <build>
        <plugins>
            <plugin>
                <groupId>org.apache.maven.plugins</groupId>
                <artifactId>maven-surefire-plugin</artifactId>
                <configuration>
                    <argLine>${test.jvm.args} ${test.simulationCompiler} -Xmx1g</argLine>
                </configuration>
            </plugin>
            <plugin>
                <groupId>org.apache.maven.plugins</groupId>
                <artifactId>maven-antrun-plugin</artifactId>
                <version>3.2.0</version>
                <executions>
                    <!-- The assembly only adds: a library of another version would stay beside the new one. What
                         'sahkar prepare' has recorded is good for one build only, and knows which. Picocli comes as
                         classes that no record takes. -->
                    <execution>
                        <id>clear</id>
                        <phase>prepare-package</phase>
                        <goals>
                            <goal>run</goal>
                        </goals>
                        <configuration>
                            <target unless="sahkar.built">
                                <delete dir="${project.basedir}/target/generated-lib"/>
                                <delete includeemptydirs="true">
                                    <fileset dir="${distribution}" excludes="aot/**"
                                             defaultexcludes="false" erroronmissingdir="false"/>
                                </delete>
                                <java classname="coop.sahkar.deploy.packaging.ClassVersionUpgrader" fork="true" failonerror="true"
                                      jvm="${java.home}/bin/java" classpath="${project.build.outputDirectory}">
                                    <arg value="${info.picocli:picocli:jar}"/>
                                    <arg value="${project.basedir}/target/generated-lib"/>
                                </java>
                                <exec executable="sh" failonerror="true" logError="true"
                                      output="${project.basedir}/target/generated-lib/release.txt">
                                    <arg value="${project.basedir}/src/main/release-name.sh"/>
                                    <arg value="${project.version}"/>
                                </exec>
                            </target>
                        </configuration>
                    </execution>
                    <!-- ./sahkar compares the sources' times with this one. -->
                    <execution>
                        <id>stamp</id>
                        <phase>package</phase>
                        <goals>
                            <goal>run</goal>
                        </goals>
                        <configuration>
                            <target unless="sahkar.built">
                                <touch file="${distribution}/.built"/>
                            </target>
                        </configuration>
                    </execution>
                    <!-- The system stage and the campaign start hundreds of processes; they pass without this too, but later. -->
                    <execution>
                        <id>prepare</id>
                        <phase>pre-integration-test</phase>
                        <goals>
                            <goal>run</goal>
                        </goals>
                        <configuration>
                            <target if="test.prepare" unless="skipITs">
                                <exec executable="sh">
                                    <arg value="-c"/>
                                    <arg value="&quot;$0&quot; prepare || echo 'The tests go on without, and take longer.'"/>
                                    <arg value="${distribution}/bin/sahkar"/>
                                </exec>
                            </target>
                        </configuration>
                    </execution>
                    <execution>
                        <id>skipped</id>
                        <phase>post-integration-test</phase>
                        <goals>
                            <goal>run</goal>
                        </goals>
                        <configuration>
                            <target unless="maven.test.skip">
                                <java classname="coop.sahkar.deploy.rules.SkippedTests" fork="true"
                                      jvm="${java.home}/bin/java" classpath="${project.build.testOutputDirectory}">
                                    <arg value="${maven.multiModuleProjectDirectory}"/>
                                    <arg value="${maven.build.timestamp}"/>
                                </java>
                            </target>
                        </configuration>
                    </execution>
                </executions>
            </plugin>
            <!-- After antrun, since plugins run in this order within a phase: clear, folder, archive. -->
            <plugin>
                <groupId>org.apache.maven.plugins</groupId>
                <artifactId>maven-assembly-plugin</artifactId>
                <version>3.8.0</version>
                <executions>
                    <!-- The same files twice: unpacked as target/sahkar, and packed with a top folder. -->
                    <execution>
                        <id>folder</id>
                        <phase>prepare-package</phase>
                        <goals>
                            <goal>single</goal>
                        </goals>
                        <configuration>
                            <outputDirectory>${project.basedir}/target</outputDirectory>
                            <finalName>sahkar</finalName>
                            <appendAssemblyId>false</appendAssemblyId>
                            <attach>false</attach>
                            <descriptors>
                                <descriptor>src/main/assembly/folder.xml</descriptor>
                            </descriptors>
                        </configuration>
                    </execution>
                    <execution>
                        <id>archive</id>
                        <phase>package</phase>
                        <goals>
                            <goal>single</goal>
                        </goals>
                        <configuration>
                            <skipAssembly>${sahkar.withoutArchive}</skipAssembly>
                            <finalName>sahkar-${project.version}</finalName>
                            <appendAssemblyId>false</appendAssemblyId>
                            <attach>false</attach>
                            <tarLongFileMode>posix</tarLongFileMode>
                            <descriptors>
                                <descriptor>src/main/assembly/archive.xml</descriptor>
                            </descriptors>
                        </configuration>
                    </execution>
                </executions>
            </plugin>
            <plugin>
                <groupId>org.vafer</groupId>
                <artifactId>jdeb</artifactId>
                <version>1.15</version>
                <executions>
                    <execution>
                        <phase>package</phase>
                        <goals>
                            <goal>jdeb</goal>
                        </goals>
                        <configuration>
                            <skip>${sahkar.withoutArchive}</skip>
                            <attach>false</attach>
                            <deb>${project.build.directory}/sahkar_${project.version}_${sahkar.debArchitecture}.deb</deb>
                            <controlDir>${project.basedir}/src/main/deb/control</controlDir>
                            <compression>${sahkar.debCompression}</compression>
                            <dataSet>
                                <data>
                                    <type>directory</type>
                                    <src>${distribution}</src>
                                    <excludes>aot/**, .built, bin/**</excludes>
                                    <mapper>
                                        <type>perm</type>
                                        <prefix>/usr/lib/sahkar</prefix>
                                    </mapper>
                                </data>
                                <data>
                                    <type>directory</type>
                                    <src>${distribution}/bin</src>
                                    <excludes>*.cmd</excludes>
                                    <mapper>
                                        <type>perm</type>
                                        <prefix>/usr/lib/sahkar/bin</prefix>
                                        <filemode>755</filemode>
                                    </mapper>
                                </data>
                                <data>
                                    <type>file</type>
                                    <src>${project.basedir}/src/main/deb/sahkar-coordinator@.service</src>
                                    <mapper>
                                        <type>perm</type>
                                        <prefix>/usr/lib/systemd/system</prefix>
                                    </mapper>
                                </data>
                                <data>
                                    <type>file</type>
                                    <src>${maven.multiModuleProjectDirectory}/LICENSE</src>
                                    <dst>/usr/share/doc/sahkar/copyright</dst>
                                </data>
                                <data>
                                    <type>link</type>
                                    <linkName>/usr/bin/sahkar</linkName>
                                    <linkTarget>../lib/sahkar/bin/sahkar</linkTarget>
                                </data>
                            </dataSet>
                        </configuration>
                    </execution>
                </executions>
            </plugin>
        </plugins>
    </build>
</project>
